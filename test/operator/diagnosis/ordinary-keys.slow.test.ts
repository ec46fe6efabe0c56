import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { beforeAll, expect, test } from 'vitest';
import { useBrokenKeys } from '../../support/daemon/broken-keys.js';
import { useCommands } from '../../support/daemon/everyday.js';

const commands = useCommands();
const { daemon, run, text, json, failure } = commands;
const { encrypt, fail, follow, setHsms, watchFiles } = useBrokenKeys(commands);
const call = (action: string, params: object) => json(['call', action, JSON.stringify(params)]);
const material = randomBytes(32);
let hsm = '';
let oldCiphertext = '';

async function createKey(alias: string, params: object = {}): Promise<string> {
  const { KeyId } = (await call('CreateKey', params)).KeyMetadata;
  await call('CreateAlias', { AliasName: `alias/${alias}`, TargetKeyId: KeyId });
  return KeyId;
}

/** @returns the import itself, which adds no HSM key but the material */
async function prepareImport(KeyId: string): Promise<() => Promise<unknown>> {
  const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_1', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await call('GetParametersForImport', { KeyId, ...wrapping });
  const key = createPublicKey({
    key: Buffer.from(PublicKey, 'base64'),
    format: 'der',
    type: 'spki',
  });
  const EncryptedKeyMaterial = publicEncrypt(key, material).toString('base64');
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  return () =>
    call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel });
}

beforeAll(async () => {
  hsm = (await json('hsm list'))[0].id;
  await createKey('intact');
  await createKey('lost-current');
  const importMaterial = await prepareImport(await createKey('imported', { Origin: 'EXTERNAL' }));
  const removeFrom = await watchFiles(async () => {
    for (const alias of ['lost', 'given-up', 'lost-old']) await createKey(alias);
    const KeyId = await createKey('global', { MultiRegion: true });
    await call('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
    await text('key rotate lost-current');
    await importMaterial();
  });
  oldCiphertext = (await json(encrypt('lost-old'))).CiphertextBlob;
  await text('key rotate lost-old');
  await setHsms('stop', [hsm]);
  removeFrom(hsm);
  await setHsms('start', [hsm]);
});

test('a lost key keeps its error code, and is in the status until it is given up', async () => {
  const { code, message, hint } = await fail(encrypt('given-up'));
  expect(`${code}: ${message}`).toMatch(/^KeyUnavailableException: arn:\S+ is unavailable/);
  expect(await text('status')).toMatch(/is READY[^]*alias\/given-up/);
  await follow(hint);
  expect(await text('status')).not.toMatch(/alias\/(given-up|intact)/);
});

test('a rotated key is not to be deleted for one lost version', async () => {
  await text(encrypt('lost-old'));
  const { hint } = await fail(`call Decrypt {"CiphertextBlob":"${oldCiphertext}"}`);
  expect(hint).toMatch(/^One version of .* The current version is not affected\.$/);
  await follow((await fail(encrypt('lost-current'))).hint);
  await text(encrypt('lost-current'));
});

test('ReEncrypt blames the key that has failed', async () => {
  const reEncrypt = (CiphertextBlob: string, DestinationKeyId: string) =>
    fail(`call ReEncrypt ${JSON.stringify({ CiphertextBlob, DestinationKeyId })}`);
  const { CiphertextBlob } = await json(encrypt('intact'));
  expect((await reEncrypt(CiphertextBlob, 'alias/lost')).hint).toContain('(alias/lost)');
  expect((await reEncrypt(oldCiphertext, 'alias/intact')).hint).toContain('(alias/lost-old)');
});

test('imported material can be imported again', async () => {
  await follow((await fail(encrypt('imported'))).hint);
  expect(await json('key show imported')).not.toHaveProperty('trouble');
  const importMaterial = await prepareImport((await json('key show imported')).id);
  await importMaterial();
  await text(encrypt('imported'));
});

test('cluster check names the KMS keys, with all that share a material', async () => {
  const { stdout } = await run('cluster check');
  expect(stdout).toMatch(/KMS key mrk-\w+ in eu-west-1 and mrk-\w+ in us-east-1 \(alias\/global\)/);
});

test('a backup can leave lost keys out, and is then restored completely', async () => {
  expect(await failure('backup create')).toContain('--skip-lost');
  const { stdout, stderr } = await run('backup create --skip-lost');
  expect(stderr).toMatch(/^left out: .*\(alias\/lost\)$/m);
  expect(await text(`backup show ${stdout.trim()}`)).toMatch(/keys: 0\n[^]*lacks lost keys: \d/);
  expect((await run('cluster discard-lost')).stderr).toMatch(/^kept .*\(alias\/lost\)/m);
  const restored = await text(`cluster create --from-backup ${stdout.trim()} --hsms 1`);
  const { live, lost } = JSON.parse((await run('cluster check --json')).stdout);
  expect(await json(`cluster check --cluster ${restored}`)).toMatchObject({
    clean: true,
    live: live - lost,
  });
  await text(`backup create --cluster ${restored}`);
});

test('no key counts as lost while no HSM is in service', async () => {
  await setHsms('stop', [hsm]);
  const { message, hint } = await fail(encrypt('lost'));
  expect(message).toContain('No HSM is active');
  expect((await daemon.status()).keyTroubles).toMatchObject([{ cause: 'no-hsm' }]);
  await follow(hint);
  await text(encrypt('intact'));
});
