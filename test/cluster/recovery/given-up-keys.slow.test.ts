// Two of a key store's three HSMs die, and only they have a key.
import { expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';
import { deleteBackup } from '../../support/daemon/recovery-scene.js';
import { step } from '../../support/step.js';

const PATIENT = { timeout: 30_000 };
const SUBNETS = ['a', 'b', 'c'].map((zone) => `--subnet subnet-0000000000000000${zone}`).join(' ');

const { daemon, run, text, json, failure } = useCommands();

test('a key that is given up holds nothing up, and its backup stays until it is gone', async () => {
  const cluster = await text(`cluster create --initialize --hsms 3 ${SUBNETS}`);
  await text(`key-store create shop --cluster ${cluster}`);
  const hsm = (words: string) => text(`hsm ${words} --cluster ${cluster}`);
  const backUp = `backup create --cluster ${cluster}`;
  const listBackups = async (): Promise<string[]> =>
    (await json('backup list')).map(({ id }: { id: string }) => id);
  const stopped = `The backups of ${cluster} have stopped`;

  await step('the status says that kmsuser is locked, while its keys work', async () => {
    const key = await text('key create --key-store shop');
    const wrong = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'kmsuser:a-wrong-one' };
    for (let count = 0; count < 5; count++) {
      await run(`cloudhsm-cli key list --cluster-id ${cluster}`, wrong);
    }
    await text(`call Encrypt {"KeyId":"${key}","Plaintext":"aGk="}`);
    expect(await text('status')).toContain(`kmsuser is locked on ${cluster}`);
    const [command] = (await json('key-store show shop')).userLock.commands;
    await text(command.replace('keyspan ', ''));
    expect(await text('status')).not.toContain('kmsuser');
  });

  await hsm('kill c');
  const key = await text('key create --key-store shop');
  await daemon.waitUntilIdle();
  const [older, newest] = [await text(backUp), await text(backUp)];
  for (const words of ['kill a', 'kill b', 'start c']) await hsm(words);

  await step('a key that is wanted stops backups and removals', async () => {
    await expect.poll(async () => (await run('status')).stdout, PATIENT).toContain('may have them');
    expect((await run('status')).stdout).toContain(stopped);
    expect(await failure(backUp)).toContain('may have them');
    expect(await failure(`hsm remove a --cluster ${cluster}`)).toContain('too few copies');
  });

  await step('a deleted backup returns once the key is given up', async () => {
    const { endpoints } = await daemon.status();
    for (const id of await listBackups()) await deleteBackup(endpoints.aws, id);
    for (const command of ['status', 'key-store show shop']) {
      const { stdout } = await run(command);
      expect.soft(stdout).toContain(`It is also in ${newest} (which will be deleted at`);
      expect.soft(stdout).toContain(`restore-backup --backup-id ${newest}`);
    }
    await text(`key delete ${key} --yes`);
    const { destroyed } = await json('clock advance 10d');
    await text(`key delete ${key} --cancel`);
    expect(await listBackups()).toContain(newest);
    expect(destroyed.backups).toContain(older);
    expect(destroyed.backups).not.toContain(newest);
  });

  await step('once it is given up, they go ahead', async () => {
    await text(`key delete ${key} --yes`);
    expect((await run('status')).stdout).not.toContain(stopped);
    await text(backUp);
    await daemon.waitUntilIdle();
    const before = await listBackups();
    await hsm('add --zone a');
    expect(await listBackups()).toHaveLength(before.length + 1);
    await hsm('remove b');
    const { endpoints } = await daemon.status();
    await expect(deleteBackup(endpoints.aws, newest)).rejects.toThrow('can still be cancelled');
  });

  await step('the newest backup with it outlasts its retention and a cancellation', async () => {
    const withoutKey = await text(backUp);
    await text(backUp);
    await text(`key delete ${key} --cancel`);
    expect(await failure(backUp)).toContain('may have them');
    await text('clock advance 91d');
    await expect.poll(listBackups, PATIENT).not.toContain(withoutKey);
    await text(`key delete ${key} --yes`);
    await daemon.waitUntilIdle();
    expect(await listBackups()).toContain(newest);
  });

  await step('that backup goes with the key, and backups go on', async () => {
    await text('clock advance 31d');
    await expect.poll(listBackups, PATIENT).not.toContain(newest);
    await text(backUp);
  });
}, 240_000);
