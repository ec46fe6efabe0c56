import { CopyBackupToRegionCommand } from '@aws-sdk/client-cloudhsm-v2';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { refused } from '../../support/refusal.js';
import { step } from '../../support/step.js';

const password = 'changeme-please';
const role = 'admin';

test('the changes that a backup would undo are named', async () => {
  await using account = await CloudHsmAccount.open();
  using authorities = new OpensslAuthorities();
  const { home } = account.daemon;
  const { ClusterId: cluster = '' } = await account.create();
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  await account.createHsm(cluster);
  const [source, other] = await account.active(cluster, 2);
  const admin = { cluster, username: 'admin', role, password } as const;
  const { session } = await callOperator(home, 'UserLogin', admin);
  const register = (name: string) =>
    callOperator(home, 'MtlsRegisterTrustAnchor', {
      session,
      certificate: authorities.certify(name, { key: 'P-256' }),
    });
  for (const username of ['carol', 'dave', 'erin']) {
    await callOperator(home, 'UserCreate', { session, username, role, password });
  }
  await register('former');
  const { id } = await callOperator(home, 'BackupCreate', { cluster });
  const show = async () =>
    String((await quickKeyspan(['backup', 'show', id], { home: home.root })).stdout);

  await step("neither another HSM's salts nor a failed login look like a change", async () => {
    await callOperator(home, 'HsmStop', { id: source?.HsmId });
    const guess = { ...admin, username: 'erin', password: 'a-wrong-one' };
    await expect(callOperator(home, 'UserLogin', guess)).rejects.toThrow(
      refused('HsmCredentialsRefused'),
    );
    expect((await show()).match(/(?:deleted|changed) .*: none/g)).toHaveLength(6);
  });

  await step('changes are found although an HSM has missed them', async () => {
    await callOperator(home, 'UserDelete', { session, username: 'dave', role });
    const carol = { username: 'carol', role, password: 'another-password' } as const;
    await callOperator(home, 'UserChangePassword', { session, ...carol });
    await callOperator(home, 'MtlsDeregisterTrustAnchor', { session, reference: 1 });
    await register('current');
    await callOperator(home, 'QuorumSetValue', { session, service: 'user', value: 2 });
    await callOperator(home, 'HsmStart', { id: source?.HsmId });
    await account.active(cluster, 2);
    const text = await show();
    expect(text).toContain('  deleted users: dave\n  changed passwords: carol\n');
    expect(text).toContain('  changed quorum values: user from 1 to 2\n');
    expect(text).toMatch(/anchors: added 0x01 \(.*current\), removed 0x01 \(.*former\)\n/);
  });

  await step('the check mentions them when the backup is copied', async () => {
    const copy = { BackupId: id, DestinationRegion: 'eu-west-1' };
    await account.client.send(new CopyBackupToRegionCommand(copy));
    const { notes } = (await callOperator(home, 'OwnRecordRead')).record.requests;
    expect(notes.map(({ subject }) => subject)).toEqual([
      'copying a backup from before its cluster deleted users',
      'copying a backup from before its cluster changed passwords',
      'copying a backup from before its cluster changed quorum values',
      'copying a backup from before its cluster changed trust anchors',
    ]);
    const report = await quickKeyspan(['report'], { home: home.root });
    expect(String(report.stdout)).toContain(`Since ${id}, its cluster has deleted users: dave.`);
    expect(String(report.stdout).match(/keyspan backup show BACKUP/g)).toHaveLength(1);
  });

  await step('without an HSM, they are unknown', async () => {
    for (const hsm of [source, other]) await callOperator(home, 'HsmStop', { id: hsm?.HsmId });
    expect((await show()).match(/(?:deleted|changed) .*: unknown/g)).toHaveLength(6);
  });
});
