// Keys that no backup has: on tokens that were set aside, or nowhere.
import { readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { fingerprintTokens } from '../../../src/core/files/token-folders.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { deleteBackup, openScene } from '../../support/daemon/recovery-scene.js';
import { needsOneMachine, NO_RECOVERING_START } from '../../support/machines/follower.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('a token that was set aside gives back its live keys', MANY_STEPS, async () => {
  needsOneMachine(NO_RECOVERING_START);
  const scene = await openScene();
  const { home, run, text, createKey } = scene;
  const { username, password } = (await callOperator(home, 'Credentials')).cryptoUser;
  const user = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: `${username}:${password}` };
  const backup = await text('backup create');
  const late = await createKey('late');
  const deleted = await createKey('deleted');
  await text('cloudhsm-cli key generate-symmetric aes --label mine --key-length-bytes 32', user);
  await scene.daemon.down();
  scene.damageAllBut(backup);
  const [hsm] = readdirSync(home.hsms);
  const folder = join(home.hsms, `${hsm}.damaged-1`);
  const away = join(temporaryDirectory(), 'away');
  renameSync(join(home.hsms, hsm), away);
  symlinkSync(`${away}-unmounted`, folder);
  await scene.up({ recover: true });
  const newer = await createKey('newer');
  await text('key delete deleted --days 7');
  await text('clock advance 8d');
  await expect
    .poll(async () => (await run('key show deleted')).said)
    .toContain('NotFoundException');

  const expectAdvice = async (advice: string, source = folder): Promise<void> => {
    expect(await run('cluster discard-lost')).toMatchObject({
      code: 254,
      said: expect.stringContaining('may still return'),
    });
    for (const line of ['key show late', 'cluster check', 'status']) {
      const answers: string[] = [];
      const ask = async (): Promise<string> => {
        answers.unshift((await run(line)).said);
        return answers[0];
      };
      // the status does not wait for a slow search
      await expect.poll(ask).toSatisfy((said) => said.includes(source) && said.includes(advice));
      expect(answers.join(), line).not.toMatch(/key delete|discard-lost/);
    }
  };

  await step('nothing is given up while it cannot be read', () =>
    expectAdvice('cannot be searched'),
  );

  await step('nor while the system refuses to read a backup', async () => {
    const file = join(home.backups, `${backup}.backup`);
    rmSync(folder);
    rmSync(file);
    // unlike a file's mode, a loop of links also stops root
    symlinkSync(file, file);
    await expectAdvice('cannot be searched', file);
  });

  await step('the advice names the folder', async () => {
    renameSync(away, folder);
    await expectAdvice('keyspan cluster recover-lost');
  });

  await step('the recovery leaves it as it is, and keeps newer keys', async () => {
    const before = await fingerprintTokens(folder);
    await text('key delete late');
    const said = await text('cluster recover-lost');
    await text(/To keep it: keyspan (.*)/.exec(said)[1]);
    await text('key enable late');
    expect(said).toContain(`the key "mine" of ${username}, from ${folder}`);
    expect([await late(), await newer(), await deleted()]).toEqual([true, true, false]);
    expect(await fingerprintTokens(folder)).toBe(before);
    await text('cluster check --repair');
  });
});

test('a second cluster without tokens is recovered while the daemon runs', MANY_STEPS, async () => {
  needsOneMachine('the test removes tokens from one home, but the leader has some');
  const scene = await openScene();
  const { home, run, text, kms } = scene;
  await text('key-store create letters');
  const { cluster } = JSON.parse(await text('key-store show letters --json'));
  const KeyId = await text('key create --key-store letters');
  const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: 'aGk=' });
  await text(`backup create --cluster ${cluster}`);
  const hsms = JSON.parse(await text(`hsm list --cluster ${cluster} --json`));
  await scene.daemon.down();
  for (const { id } of hsms) rmSync(join(home.hsms, id), { recursive: true });
  await scene.up();

  const ofCluster = ['hsm list', 'cluster check', 'cluster recover-lost'].map(
    (line) => `${line} --cluster ${cluster}`,
  );
  for (const line of ['status', `key show ${KeyId}`, 'key-store show letters', ...ofCluster]) {
    expect((await run(line)).said, line).toContain('keyspan up --recover');
  }
  await text('up --recover');
  expect(await kms('Decrypt', { CiphertextBlob })).toMatchObject({ Plaintext: 'aGk=' });
});

test('a lost version of a key can be given up alone', MANY_STEPS, async () => {
  const scene = await openScene();
  const { run, text, kms } = scene;
  const works = await scene.createKey('app');
  const encrypt = () => kms('Encrypt', { KeyId: 'alias/app', Plaintext: 'aGk=' });
  const listVersions = async () => JSON.parse(await text('key show app --json')).materials;
  const rotate = async (count: number): Promise<string> => {
    await text('key rotate app');
    await expect.poll(listVersions).toHaveLength(count);
    return (await listVersions()).at(-1).hsmKey;
  };
  const expectRefusal = async (version: string, why: string): Promise<void> => {
    const { code, said } = await run(`cluster discard-lost --key-version ${version}`);
    expect([code, said]).toEqual([254, expect.stringContaining(why)]);
  };
  const goBack = await scene.save('hsms');
  const saved = await rotate(2);
  const backup = await text('backup create');
  const lost = await rotate(3);
  const { CiphertextBlob } = await encrypt();
  await goBack();
  scene.damageAllBut(backup);
  await scene.up();

  await step('but not if it can be recovered, works, or is the current one', async () => {
    await expectRefusal(saved, backup);
    await run('cluster recover-lost');
    await expectRefusal(saved, 'has not lost');
    await expectRefusal(lost, 'current one');
    expect(await text('key show app')).toContain('keyspan key rotate');
  });

  await step('a plain discard-lost keeps it, and the check names the option', async () => {
    await rotate(4);
    expect(await text('cluster discard-lost')).toBe('Nothing was discarded.');
    const [, advised] = /keyspan (cluster discard-lost .*)/.exec((await run('cluster check')).said);
    expect(await text(advised)).toContain(`discarded ${lost}`);
  });

  await step('afterwards, only its own ciphertexts fail', async () => {
    await text('cluster check');
    await text('backup create');
    await encrypt();
    expect(await works()).toBe(true);
    expect(JSON.parse(await text('key show app --json')).trouble).toBeUndefined();
    const refusal = { code: 'InvalidCiphertextException' };
    await expect(kms('Decrypt', { CiphertextBlob })).rejects.toMatchObject(refusal);
  });
});

test('a cluster without backups is recovered from the one that it was created from', async () => {
  needsOneMachine(NO_RECOVERING_START);
  const { daemon, home, text, run, up } = await openScene();
  const source = await text('backup create');
  const clone = await text(`cluster create --hsms 1 --from-backup ${source}`);
  const [hsm] = JSON.parse(await text(`hsm list --cluster ${clone} --json`));
  await daemon.down();
  rmSync(join(home.hsms, hsm.id), { recursive: true });
  const { endpoints } = await up();
  for (const { id, cluster } of JSON.parse(await text('backup list --json'))) {
    if (cluster === clone) await deleteBackup(endpoints.aws, id);
  }
  await text('clock advance 8d');
  const { code, said } = await run('up --recover');
  expect([code, said]).toEqual([0, expect.stringContaining(`restored from ${source}`)]);
});
