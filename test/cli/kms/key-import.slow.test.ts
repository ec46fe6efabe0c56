// @module-tag long
import { spawn } from 'node:child_process';
import {
  createHmac,
  createPublicKey,
  generateKeyPairSync,
  publicEncrypt,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { importPublicKey } from '../../../src/core/cryptography/spki.js';
import type { KeySummary } from '../../../src/protocol/keyspan/key-actions.js';
import { policy } from '../../support/aws/principals-fixture.js';
import { query } from '../../support/aws/query-client.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const { daemon, home, path, run, text, json, failure } = useCommands();
// the import must wait for its own new key
writeFileSync(daemon.home.config, 'kms: { newKeyDelayMs: 100 }');

function file(content: string | Uint8Array, name = 'material'): string {
  writeFileSync(path(name), content);
  return path(name);
}

const listKeys = (): Promise<KeySummary[]> => json('key list');
const ec = (namedCurve: string): KeyObject => generateKeyPairSync('ec', { namedCurve }).privateKey;
const pem = (key: KeyObject): string => key.export({ format: 'pem', type: 'pkcs8' });
/** Flips a bit of the private scalar. */
function damage(key: KeyObject): Buffer {
  const der = key.export({ format: 'der', type: 'sec1' });
  der[20] ^= 1;
  return der;
}
const SECRET = randomBytes(32);

describe('a new key', () => {
  beforeAll(async () => {
    const { aws } = (await daemon.status()).endpoints;
    const permission = { PolicyName: 'keys', PolicyDocument: policy('kms:*') };
    await query(aws, 'iam', 'CreateUser', { UserName: 'alice' });
    await query(aws, 'iam', 'PutUserPolicy', { UserName: 'alice', ...permission });
    await text(`key import ${file(SECRET)} --alias taken`);
  });

  test.each([
    ['RSA_2048', rsaPair().privateKey],
    ['ECC_NIST_P521', ec('P-521')],
    ['ECC_SECG_P256K1', ec('secp256k1')],
    ['ECC_NIST_EDWARDS25519', generateKeyPairSync('ed25519').privateKey],
  ])('gets the spec %s from its private key', async (spec, key) => {
    const imported = await json(`key import ${file(pem(key))} --usage sign`);
    expect(imported).toMatchObject({ spec, origin: 'EXTERNAL', state: 'Enabled' });
    const publicKey = createPublicKey(key).export({ format: 'pem', type: 'spki' });
    expect(`${await text(`key public-key ${imported.id}`)}\n`).toBe(publicKey);
  });

  test('has the bytes of standard input, and its id is printed', async () => {
    const args = ['key', 'import', '-', '--usage', 'mac'];
    const KeyId = (await quickKeyspan(args, { home, input: SECRET })).stdout.toString().trim();
    const request = { KeyId, Message: 'aGk=', MacAlgorithm: 'HMAC_SHA_256' };
    const { Mac } = await json(`call GenerateMac ${JSON.stringify(request)}`);
    expect(Mac).toBe(createHmac('sha256', SECRET).update('hi').digest('base64'));
  });

  test("has a wallet's key", async () => {
    const key = ec('secp256k1');
    const number = Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url');
    const wallet = file(`0x${number.toString('hex')}\n`);
    const id = await text(`key import ${wallet} --spec ECC_SECG_P256K1`);
    const publicKey = createPublicKey(key).export({ format: 'pem', type: 'spki' });
    expect(`${await text(`key public-key ${id}`)}\n`).toBe(publicKey);
  });

  test.each([
    ['', 'hex, which gave 32 bytes'],
    [' --format base64', 'base64, which gave 48 bytes'],
    [' --format raw', 'raw bytes, which gave 64 bytes'],
  ])('is reported with how its file was read:%s', async (option, reading) => {
    const { stderr } = await run(`key import ${file(SECRET.toString('hex'))} --usage mac${option}`);
    expect(stderr).toBe(`Read ${path('material')} as ${reading}.\n`);
  });

  test("gets an alias as the caller of the environment's access key", async () => {
    const env = { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' };
    const printed = await text(`key import ${file(SECRET)} --alias mine --as env --json`, env);
    expect(JSON.parse(printed)).toMatchObject({ aliases: ['alias/mine'], state: 'Enabled' });
  });

  test('takes the options of key create', async () => {
    const options = '--alias own --description Mine --tag a=b --multi-region --region eu-west-1';
    const key = await json(`key import ${file(SECRET)} ${options} --admin 123456789012`);
    expect(key).toMatchObject({
      spec: 'SYMMETRIC_DEFAULT',
      aliases: ['alias/own'],
      description: 'Mine',
      tags: { a: 'b' },
      multiRegion: true,
      region: 'eu-west-1',
      policy: expect.stringContaining('kms:ImportKeyMaterial'),
    });
  });

  test.each([
    ['a short secret', randomBytes(31), '', 'it has 31 bytes, but the key needs 32 bytes'],
    ['a number without its curve', SECRET.toString('hex'), ' --usage sign', 'Add --spec'],
    ["a wallet's key without a spec", `0x${SECRET.toString('hex')}`, '', 'give its --spec'],
    ['RSA without a usage', pem(rsaPair().privateKey), '', 'RSA_2048 needs --usage'],
    ['a usage that does not fit', pem(ec('P-256')), ' --usage mac', 'not compatible'],
    ['a usage without imports', SECRET, ' --usage encapsulate', 'one of encrypt, sign, mac, agree'],
    ['a missing policy', SECRET, ' --policy none.json', 'none.json cannot be read'],
    ['an alias in use', SECRET, ' --alias taken', 'alias/taken already names'],
    ['a damaged private key', damage(ec('P-256')), '', 'does not match its public key'],
    ['a key and its options', SECRET, ' --key taken --alias b', 'cannot be used with'],
  ])('is not created for %s', async (_name, content, options, message) => {
    const before = await listKeys();
    expect(await failure(`key import ${file(content)}${options}`)).toContain(message);
    expect(await listKeys()).toEqual(before);
  });

  test.each(['CreateAlias', 'GetParametersForImport', 'ImportKeyMaterial'])(
    'is withdrawn if %s is denied, although the caller may not delete it',
    async (action) => {
      const caller = 'arn:aws:iam::123456789012:user/alice';
      const { Statement: allowed } = JSON.parse(policy('kms:*', { Principal: '*' }));
      const Action = [action, 'DeleteAlias', 'ScheduleKeyDeletion'].map((name) => `kms:${name}`);
      const denied = { Effect: 'Deny', Principal: { AWS: caller }, Action, Resource: '*' };
      const document = { Version: '2012-10-17', Statement: [allowed, denied].flat() };
      const options = `--policy ${file(JSON.stringify(document), 'policy')} --as alice`;
      const error = await failure(`key import ${file(SECRET)} --alias gone ${options}`);
      const [key] = await json(`key list ${/key\/\S+/.exec(error)?.[0]}`);
      expect(error).toMatch(new RegExp(`^AccessDenied.* scheduled for deletion.* kms:${action} `));
      expect(key).toMatchObject({ state: 'PendingDeletion', aliases: [] });
    },
  );
});

test('only key create offers the usage encapsulate', async () => {
  expect(await text('key create --help')).toContain('encapsulate');
  expect(await text('key import --help')).not.toContain('encapsulate');
});

test('a key that waits again takes only the material that it had', async () => {
  const id = await text(`key import ${file(SECRET)}`);
  await text(`encrypt ${file('dear bob', 'letter')} --key ${id} -o ${path('sealed')}`);
  expect(await failure(`key import ${file(SECRET)} --key ${id}`)).toContain('it is Enabled');
  await text(`call DeleteImportedKeyMaterial {"KeyId":"${id}"}`);
  expect(await failure(`key import ${file(randomBytes(32))} --key ${id}`)).toMatch(
    /^IncorrectKeyMaterialException/,
  );
  expect(await text(`key import ${file(SECRET.toString('hex'))} --key ${id}`)).toBe(id);
  expect(await text(`decrypt ${path('sealed')}`)).toBe('dear bob');
});

test('a rotated key takes only the versions that it lacks, and says which they are', async () => {
  const [second, third] = [randomBytes(32), randomBytes(32)];
  const KeyId = await text(`key import ${file(SECRET)}`);
  const call = (action: string, params = {}) =>
    json(`call ${action} ${JSON.stringify({ KeyId, ...params })}`);
  const list = async () =>
    (await call('ListKeyRotations', { IncludeKeyMaterial: 'ALL_KEY_MATERIAL' })).Rotations;
  for (const material of [second, third]) {
    const terms = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
    const { PublicKey, ImportToken } = await call('GetParametersForImport', terms);
    const key = importPublicKey(Buffer.from(PublicKey, 'base64'));
    const { KeyMaterialId } = await call('ImportKeyMaterial', {
      ImportToken,
      ImportType: 'NEW_KEY_MATERIAL',
      ValidTo: Math.floor(Date.now() / 1_000) + 864_000,
      EncryptedKeyMaterial: publicEncrypt({ key, oaepHash: 'sha256' }, material).toString('base64'),
    });
    await call('RotateKeyOnDemand');
    await expect
      .poll(() => call('DescribeKey'))
      .toMatchObject({ KeyMetadata: { CurrentKeyMaterialId: KeyMaterialId } });
  }
  const { materials } = await json(`key show ${KeyId}`);
  for (const { id } of materials.slice(0, 2)) {
    await call('DeleteImportedKeyMaterial', { KeyMaterialId: id });
  }
  const before = await list();
  expect(await failure(`key import ${file(third)} --key ${KeyId}`)).toMatch(
    /^IncorrectKeyMaterialException.* waits for version 1 of 3 .* and version 2 of 3/,
  );
  expect(await list()).toEqual(before);
  const { stderr } = await run(`key import ${file(second)} --key ${KeyId}`);
  expect(stderr).toContain(`It waits for version 1 of 3 (material ${materials[0].id}).`);
  expect(await json(`key import ${file(SECRET)} --key ${KeyId}`)).toMatchObject({
    state: 'Enabled',
  });
});

describe('an interrupted import', () => {
  const { daemon, home, text, json } = useCommands();
  // the import waits this long for its new key, which leaves time for a signal
  writeFileSync(daemon.home.config, 'kms: { newKeyDelayMs: 2000 }');

  /** Starts an import, and returns when its key has reached the state. */
  async function startImport(alias: string, state = 'PendingImport') {
    const args = ['key', 'import', file(SECRET), '--alias', alias, '--description', alias];
    const env = { ...process.env, KEYSPAN_HOME: home };
    const child = spawn(testedNode(), [testedFile('dist/cli/keyspan.cjs'), ...args], { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    const output = { stderr: '' };
    child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
    const closed = once(child, 'close');
    await expect
      .poll(() => json(`key list ${alias}`), { timeout: 15_000 })
      .toMatchObject([{ state }]);
    return { child, output, closed };
  }

  test.each(['SIGINT', 'SIGTERM'] as const)('withdraws its key on %s', async (signal) => {
    const { child, output, closed } = await startImport(`stopped-${signal}`);
    child.kill(signal);
    expect(await closed).toEqual([null, signal]);
    const [key] = await json(`key list stopped-${signal}`);
    expect(key).toMatchObject({ state: 'PendingDeletion', aliases: [] });
    expect(output.stderr).toContain(`${key.arn} is scheduled for deletion`);
  });

  test('keeps a key whose material has arrived', async () => {
    await text('fault add --hsm daemon --operation import.done --delay 2s');
    const { child, output, closed } = await startImport('late', 'Enabled');
    child.kill('SIGINT');
    expect(await closed).toEqual([null, 'SIGINT']);
    expect(await json('key list late')).toMatchObject([{ state: 'Enabled' }]);
    expect(output.stderr).toContain('had already finished');
  });

  test('stops at once on a second signal, and says how to finish', async () => {
    const { child, output, closed } = await startImport('impatient');
    child.kill('SIGINT');
    await expect.poll(() => output.stderr).toContain('Interrupted.');
    child.kill('SIGINT');
    expect(await closed).toEqual([null, 'SIGINT']);
    expect(output.stderr).toMatch(/keyspan key import \S+ --key arn:/);
  });
});

test('repeating an import that was killed says how to finish it', async () => {
  const { KeyMetadata } = await json('call CreateKey {"Origin":"EXTERNAL"}');
  const addAlias = async () => (await run(`key alias add ${KeyMetadata.Arn} killed`)).code;
  await expect.poll(addAlias, { timeout: 10_000 }).toBe(0);
  const { stderr } = await run(`key import ${file(SECRET)} --alias killed`);
  const [, advised = ''] = /`keyspan (key import .*)`/.exec(stderr) ?? [];
  expect(await text(advised)).toBe(KeyMetadata.KeyId);
});

test('the material reaches no message and no log, even as an argument', async () => {
  const privateKey = pem(ec('P-256'));
  const secrets = [SECRET.toString('hex'), SECRET.toString('base64')];
  const outputs = [await run(`key import ${file(SECRET)} --json`)];
  for (const given of [...secrets, privateKey]) outputs.push(await run(['key', 'import', given]));
  expect(outputs.map(({ code }) => code)).toEqual([0, 252, 252, 252]);
  const logs = [await text('logs'), await text('audit tail -n 500 --json')];
  const written = JSON.stringify([outputs, logs]);
  const parts = [...secrets, privateKey.split('\n')[2] ?? ''];
  expect(parts.filter((part) => written.includes(part))).toEqual([]);
});
