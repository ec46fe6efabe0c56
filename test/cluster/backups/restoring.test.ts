import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { ERRORS } from '../../../src/core/errors.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import type { Sealed } from '../../../src/core/vault.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { step } from '../../support/step.js';

const REGION = 'us-east-1';
const SUBNETS = ['subnet-fd54af9b', 'subnet-49a1bc00'];
const AAD = Buffer.from('context');
const KEYS = 40;

let fixture: PartsFixture;
/** for each key of the first cluster, the ciphertext of the key's own id */
const ciphertexts = new Map<HsmKeyId, Sealed>();

async function newKey(): Promise<HsmKeyId> {
  const { vault } = fixture.own;
  const prepared = await vault.createKey(SYMMETRIC, newCall());
  await fixture.store.commit(prepared.part);
  prepared.committed();
  const plaintext = Buffer.from(prepared.id);
  ciphertexts.set(
    prepared.id,
    await vault.encrypt(prepared.id, { plaintext, aad: AAD }, newCall()),
  );
  return prepared.id;
}

beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
  for (let key = 0; key < KEYS; key += 1) await newKey();
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

/**
 * Logs in to a related cluster as the first cluster's crypto-user, and counts the keys that can
 * decrypt their ciphertexts there.
 */
async function countWorkingKeys(cluster: RunningCluster): Promise<number> {
  const password = await fixture.secrets.getPassword(fixture.own.id, USERS.kms);
  const session = await cluster.login(USERS.kms, password);
  try {
    let count = 0;
    for (const [keyId, { iv, ciphertext, tag }] of ciphertexts) {
      const data = Buffer.concat([ciphertext, tag]);
      const answer = await session
        .run('decrypt', { keyId, iv, aad: AAD, data }, newCall(), keyId)
        .catch(() => undefined);
      if (answer && Buffer.from(answer.data).toString() === keyId) count += 1;
    }
    return count;
  } finally {
    cluster.logout(session);
  }
}

async function related(mode?: 'NON_FIPS'): Promise<RunningCluster> {
  const { control, backups, jobs } = fixture.parts;
  const id = await jobs.takeComplete(fixture.own);
  const { account } = fixture.own.record;
  return await control.create({
    account,
    region: REGION,
    hsmType: 'hsm2m.medium',
    subnetIds: SUBNETS,
    mode,
    retentionDays: 90,
    networkType: 'IPV4',
    source: backups.find(id),
  });
}

test('a cluster from a backup is a working, independent copy', async () => {
  let relative: RunningCluster;

  await step('is a new cluster of the same family, without HSMs', async () => {
    relative = await related();
    const { record: first } = fixture.own;
    expect(relative.record).toMatchObject({
      origin: 'caller',
      family: first.id,
      certificate: first.certificate,
      maskingKeyId: first.maskingKeyId,
      clusterKey: first.clusterKey,
      founded: true,
    });
    expect(relative.id).not.toBe(first.id);
    expect(relative.record.restoreFrom).toBe(relative.record.sourceBackupId);
  });

  await step('has the keys and users when it has HSMs', async () => {
    const { control } = fixture.parts;
    await Promise.all(['a', 'b'].map((zone) => control.createHsm(relative, `${REGION}${zone}`)));
    await fixture.serving(relative, 2);
    expect(await countWorkingKeys(relative)).toBe(KEYS);
    expect(await relative.check(false)).toMatchObject({ clean: true, live: KEYS + 1, lost: 0 });
    await eventually(
      async () => relative.record.restoreFrom === null || undefined,
      'the cluster is fully restored',
    );
  });

  await step('creates and destroys keys independently of the original', async () => {
    const [key] = [...ciphertexts.keys()];
    if (!key) expect.unreachable();
    await fixture.store.commit(relative.ledger.tombstone(key));
    await eventually(
      async () => ((await countWorkingKeys(relative)) === KEYS - 1 ? true : undefined),
      'gone',
    );
    expect(await countWorkingKeys(fixture.own)).toBe(KEYS);
  });

  await step('works after a restart', async () => {
    const { id } = relative;
    await fixture.close();
    await fixture.open();
    relative = fixture.parts.clusters.get(id) ?? expect.unreachable();
    await fixture.serving(relative, 2);
    expect(await countWorkingKeys(relative)).toBe(KEYS - 1);
  });
});

test('a cluster whose HSMs were all deleted comes back from its latest backup', async () => {
  let relative: RunningCluster;

  await step('is active, and its next HSM gets the keys of the latest backup', async () => {
    const { control } = fixture.parts;
    relative = await related('NON_FIPS');
    await control.createHsm(relative, `${REGION}a`);
    await fixture.serving(relative, 1);
    expect(await countWorkingKeys(relative)).toBe(KEYS);
    const [gone, kept] = [...ciphertexts.keys()];
    if (!gone || !kept) expect.unreachable();
    // this key is destroyed after the backup that the cluster was created from, and must not come
    // back
    await fixture.store.commit(relative.ledger.tombstone(gone));
    const [first] = relative.members;
    if (!first) expect.unreachable();
    await control.deleteHsm(relative, first);
    await fixture.serving(relative, 0);
    const { restoreFrom } = relative.record;
    expect(restoreFrom).not.toBe(relative.record.sourceBackupId);
    await control.createHsm(relative, `${REGION}b`);
    await fixture.serving(relative, 1);
    expect(await countWorkingKeys(relative)).toBe(KEYS - 1);
    const log = readFileSync(join(fixture.config.home.audit, `${first.id}.jsonl`), 'utf8');
    expect(log.trim().split('\n').at(-1)).toContain('END_MARKER_OPCODE');
  });

  await step('allows deleting a broken last HSM if a backup has all keys', async () => {
    const { control, jobs } = fixture.parts;
    const [member] = relative.members;
    if (!member) expect.unreachable();
    fixture.clock.nowMs += 1;
    const kept = await jobs.takeComplete(relative);
    await relative.setIntent(member.id, 'stop');
    await eventually(async () => (member.channel ? undefined : true), 'the HSM is stopped');
    await control.deleteHsm(relative, member);
    await fixture.serving(relative, 0);
    expect(relative.record.restoreFrom).toBe(kept);
  });

  await step('refuses new HSMs while that backup is damaged', async () => {
    const { control, backups } = fixture.parts;
    const id = relative.record.restoreFrom ?? expect.unreachable();
    const path = join(fixture.config.home.backups, `${id}.backup`);
    const whole = readFileSync(path);
    writeFileSync(path, whole.subarray(0, -1));
    const az = `${REGION}a`;
    await expect(control.createHsm(relative, az)).rejects.toMatchObject({
      code: 'CloudHsmInvalidRequestException',
      message: `Backup '${id}' cannot be restored: ${ERRORS.KeyspanBackupRefused}.`,
    });
    expect(relative.members).toEqual([]);
    const record = backups.find(id) ?? expect.unreachable();
    await expect(backups.delete(record)).rejects.toMatchObject({
      message: expect.stringContaining(`cluster '${relative.id}' has no HSM`),
    });
    writeFileSync(path, whole);
    await control.createHsm(relative, az);
    await fixture.serving(relative, 1);
    expect(await countWorkingKeys(relative)).toBe(KEYS - 1);
  });
});

test('the operator can add an HSM to the default cluster when it has none', async () => {
  const empty = await PartsFixture.start(['--hsms', '1']);
  try {
    const { own, parts } = empty;
    const [only] = own.members;
    if (!only) expect.unreachable();
    await parts.control.deleteHsm(own, only);
    await empty.serving(own, 0);
    await own.membership.add();
    await empty.serving(own, 1);
    expect(await own.check(false)).toMatchObject({ clean: true, live: 1 });
  } finally {
    await empty[Symbol.asyncDispose]();
  }
});

test('an HSM that was not restored yet can be deleted and replaced', async () => {
  const { control } = fixture.parts;
  const relative = await related();
  const { restoreFrom } = relative.record;
  const stuck = await control.createHsm(relative, `${REGION}a`);
  await relative.setIntent(stuck.id, 'stop');
  await eventually(async () => (stuck.supervisor.state === 'STOPPED' ? true : undefined), 'stuck');
  expect(stuck.record.joined).toBe(false);
  await control.deleteHsm(relative, stuck);
  await fixture.serving(relative, 0);
  expect(relative.record.restoreFrom).toBe(restoreFrom);
  await control.createHsm(relative, `${REGION}b`);
  await fixture.serving(relative, 1);
  expect(await countWorkingKeys(relative)).toBe(KEYS);
});

test('the last HSM of a cluster with KMS keys cannot be deleted', async () => {
  const { control } = fixture.parts;
  const [one, two] = fixture.own.members;
  if (!one || !two) expect.unreachable();
  await control.deleteHsm(fixture.own, one);
  await expect(control.deleteHsm(fixture.own, two)).rejects.toMatchObject({
    message: `Cluster '${fixture.own.id}' backs KMS keys: its last HSM cannot be deleted.`,
  });
  await expect(control.delete(fixture.own)).rejects.toMatchObject({
    message: `Cluster '${fixture.own.id}' backs KMS keys and cannot be deleted.`,
  });
  await fixture.serving(fixture.own, 1);
});
