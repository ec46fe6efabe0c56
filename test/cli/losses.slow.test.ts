// Follows the harmless ways that losses.test.ts lists, and checks that they keep the data.
import { CloudHSMV2Client, ModifyBackupAttributesCommand } from '@aws-sdk/client-cloudhsm-v2';
import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { deleteBackup, openScene } from '../support/daemon/recovery-scene.js';
import { step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

async function keepForever(endpoint: string, BackupId: string): Promise<void> {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const client = new CloudHSMV2Client({ endpoint, region: 'us-east-1', credentials });
  await client.send(new ModifyBackupAttributesCommand({ BackupId, NeverExpires: true }));
  client.destroy();
}

test('a move of the clock names exactly what goes, and the harmless ways keep the rest', async () => {
  const { daemon, home, run, text, kms, createKey } = await openScene();
  const { aws } = (await daemon.status()).endpoints;
  const listBackups = async (): Promise<string[]> =>
    (await callOperator(home, 'BackupList')).backups.map(({ id }) => id);

  await step('keys', async () => {
    const [kept, first, second] = [
      await createKey('kept'),
      await createKey('first'),
      await createKey('second'),
    ];
    for (const key of ['kept', 'first', 'second']) await text(`key delete ${key} --days 7`);
    await text('key delete kept --cancel');
    await text('key enable kept');
    const quiet = await run('clock advance 1d');
    expect(quiet.said.trim()).toBe(quiet.stdout);
    await text('snapshot take before');
    const { stdout, said } = await run('clock advance 7d');
    expect(stdout).toMatch(/^\S+Z, 8d ahead of the machine's clock \(\S+Z\)$/);
    expect(said.match(/alias\/\w+/g)?.toSorted()).toEqual(['alias/first', 'alias/second']);
    expect([await kept(), await first(), await second()]).toEqual([true, false, false]);
    await text('snapshot restore before');
    await text('key delete first --cancel');
    await text('key enable first');
    expect(await first()).toBe(true);
    expect(JSON.parse(await text('clock advance 7d --json')).destroyed).toMatchObject({
      keys: [{ aliases: ['alias/second'] }],
      materials: [],
    });
  });

  await step('imported material', async () => {
    const { KeyMetadata } = await kms('CreateKey', { Origin: 'EXTERNAL' });
    const { KeyId, Arn } = KeyMetadata as { KeyId: string; Arn: string };
    const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
    const { PublicKey, ImportToken } = await kms('GetParametersForImport', { KeyId, ...wrapping });
    const der = Buffer.from(PublicKey as string, 'base64');
    const key = createPublicKey({ key: der, format: 'der', type: 'spki' });
    const wrapped = publicEncrypt({ key, oaepHash: 'sha256' }, randomBytes(32));
    const { simulated } = await callOperator(home, 'ClockShow');
    await kms('ImportKeyMaterial', {
      KeyId,
      ImportToken,
      EncryptedKeyMaterial: wrapped.toString('base64'),
      ValidTo: Math.floor(Date.parse(simulated) / 1_000) + 3_600,
    });
    expect((await run('clock advance 2h')).said).toContain(`has expired:\n  ${Arn}\n`);
    expect((await run('clock advance 2h')).said).not.toContain(Arn);
  });

  await step('backups', async () => {
    const create = () => text('backup create');
    const [marked, exported, deleted] = [await create(), await create(), await create()];
    const [file, passphrase] = ['file', 'passphrase'].map((name) =>
      join(temporaryDirectory(), name),
    );
    writeFileSync(passphrase!, 'a long enough passphrase\n');
    await keepForever(aws, marked);
    await text(`backup export ${exported} -o ${file} --passphrase-file ${passphrase}`);
    await deleteBackup(aws, deleted);
    const latest = await create();
    const { said } = await run('clock advance 366d');
    const named: string[] = said.match(/backup-\w+/g) ?? [];
    expect(named).toEqual(expect.arrayContaining([exported, deleted, latest]));
    expect(named).not.toContain(marked);
    const listLeft = async () => (await listBackups()).filter((id) => named.includes(id));
    await expect.poll(listLeft, { timeout: 30_000 }).toEqual([]);
    const imported = await text(`backup import ${file} --passphrase-file ${passphrase} --json`);
    const kept = [marked, JSON.parse(imported).id];
    const later = await run('clock advance 1d');
    expect(later.said).not.toContain('backup-');
    for (const id of kept) expect(await text(`backup show ${id}`)).toContain('is READY');
  });
});

test('the harmless ways of the commands that delete keep the data', async () => {
  const { daemon, up, text, createKey } = await openScene({ pkcs11Profile: 'softhsm' });
  const works = await createKey('precious');

  await step('key disable', async () => {
    await text('key disable precious');
    await text('clock advance 31d');
    await text('key enable precious');
    await text('clock reset --force');
    expect(await works()).toBe(true);
  });

  await step('a snapshot before token delete and snapshot restore', async () => {
    await text('snapshot take early');
    const newer = await createKey('newer');
    await text('token create mine --pin 1234 --so-pin 12345678');
    await text('snapshot take late');
    await text('token delete mine --yes');
    await text('snapshot restore early');
    expect(await newer()).toBe(false);
    await text('snapshot restore late');
    expect(await newer()).toBe(true);
    expect(await text('token list')).toContain('mine');
  });

  await step('hsm kill, and down without --delete', async () => {
    await text('hsm kill a');
    await text('hsm start a');
    await text('down');
    await daemon.down();
    await up();
    expect(await works()).toBe(true);
  });
});

test('the advice before and after an adoption keeps the newer keys', async () => {
  const { up, run, text, createKey, save } = await openScene();
  const putOldBack = await save('store');
  const works = await createKey('newer');
  const putCurrentBack = await save('store');

  await step('before', async () => {
    await putOldBack();
    await up();
    for (const command of ['status', 'snapshot take']) {
      expect((await run(command)).said).toMatch(/put it back, which keeps every key.*store adopt/);
    }
    await putCurrentBack();
    await up();
    expect(await works()).toBe(true);
  });

  await step('after', async () => {
    await putOldBack();
    await up();
    for (const command of ['store adopt', 'cluster check']) {
      expect((await run(command)).said).toMatch(/put the newer store back[^]*discard-unknown/);
    }
    expect(await works()).toBe(false);
    await putCurrentBack();
    await up();
    await text('store adopt');
    expect(await works()).toBe(true);
    await text('cluster check');
  });
});

test('on an old store, a move of the clock reports no key as destroyed', async () => {
  const { up, run, text, createKey, save } = await openScene();
  const works = await createKey('first');
  await createKey('second');
  await text('key delete first --days 7');
  await text('key delete second --days 9');
  const putOldBack = await save('store');
  await createKey('newer');
  await putOldBack();
  await up();

  const { said } = await run('clock advance 8d');
  expect(said).toMatch(/alias\/first[^]*not been destroyed, because the store is an old copy/);
  expect(said).not.toMatch(/are deleted|does not undo/);
  const moved = JSON.parse(await text('clock advance 2d --json'));
  expect(moved.destroyed?.keys ?? []).toEqual([]);
  expect(moved.postponed.keys).toMatchObject([{ aliases: ['alias/second'] }]);

  await text('clock reset --force');
  await text('store adopt');
  await text('key delete first --cancel');
  await text('key enable first');
  expect(await works()).toBe(true);
});
