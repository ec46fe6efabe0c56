import { execFileSync } from 'node:child_process';
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  privateEncrypt,
  sign,
  verify,
} from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readHistory, writeHistory } from '../../../src/cloudhsm-client/cli/history.js';
import {
  readAttributes,
  readFilter,
} from '../../../src/cloudhsm-client/cli/commands/key-filter.js';
import { referencePem } from '../../../src/cloudhsm-client/cli/files/reference-pem.js';
import { signedData } from '../../../src/cloudhsm-client/cli/files/signed-data.js';
import {
  readApproval,
  readSigned,
  writeApproval,
  writeUnsigned,
} from '../../../src/cloudhsm-client/cli/files/token-files.js';
import { readData, writePrivateFile } from '../../../src/cloudhsm-client/cli/files/user-files.js';
import { referenceIn } from '../../support/cluster/reference-file.js';
import { readInputFile } from '../../../src/core/text/input-file.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

let folder = '';
beforeAll(() => (folder = mkdtempSync(join(tmpdir(), 'keyspan-cli-'))));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const file = (name: string, content?: unknown): string => {
  const path = join(folder, name);
  const text = typeof content === 'string' ? content : JSON.stringify(content);
  if (content !== undefined) writeFileSync(path, text);
  return path;
};
const readJson = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));
const tokens = [Buffer.from('first token'), Buffer.from('second token')].map((bytes) => ({
  token: bytes.toString('base64'),
}));
const sha256 = (...texts: string[]): string =>
  createHash('sha256').update(texts.join('')).digest('base64');

describe('token files', () => {
  test('for a second factor contain tokens and digests, and are private', () => {
    const path = file('factor');
    writeUnsigned(path, tokens);
    expect(readJson(path)).toEqual({
      version: '2.0',
      tokens: [
        { approval_data: tokens[0]?.token, unsigned: sha256('first token'), signed: '' },
        { approval_data: tokens[1]?.token, unsigned: sha256('second token'), signed: '' },
      ],
    });
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(() => readSigned(path)).toThrow(/a token is not signed$/);
  });

  test('for an approval contain one token for all HSMs', () => {
    const path = file('approval');
    writeApproval(path, { service: 'user' }, tokens);
    const data = Buffer.from('first tokensecond token').toString('base64');
    const token = sha256('first tokensecond token');
    const document = { version: '2.0', approval_data: data, token, signatures: [] };
    expect(readJson(path)).toEqual(document);
    expect(readApproval(path)).toEqual({ data, signatures: [] });
    const signatures = [{ username: 'admin2', role: '', signature: 'c2ln' }];
    const signed = file('signed', { signatures, approval_data: data });
    expect(readApproval(signed)).toEqual({
      data,
      signatures: [{ username: 'admin2', signature: 'c2ln' }],
    });
    writeApproval(path, { service: 'key-usage', key: '0x0000000000000001' }, tokens);
    expect(readJson(path)).toMatchObject({
      service: 'key-usage',
      key_reference: '0x0000000000000001',
    });
  });

  test.each([
    ['invalid JSON', 'no JSON', /bad cannot be read: line 1, column 1: a value is missing$/],
    ['no tokens', {}, /it holds no tokens$/],
    ['a token without data', { tokens: [{ signed: 'c2ln' }] }, /a token has no approval_data$/],
    ['null', { tokens: [null] }, /a token has no approval_data$/],
  ])('with %s are refused as token files', (_, content, message) => {
    expect(() => readSigned(file('bad', content))).toThrow(message);
  });

  test.each([
    ['no data', { signatures: [] }, /it has no approval_data$/],
    ['no list of signatures', { approval_data: 'c2ln' }, /it has no list of signatures$/],
    [
      'an unknown role',
      { approval_data: 'c2ln', signatures: [{ username: 'a', role: 'boss', signature: 'c2ln' }] },
      /a signature's role must be one of /,
    ],
    ['no username', { approval_data: 'c2ln', signatures: [{}] }, /a signature has no username$/],
    [
      'invalid base64',
      { approval_data: 'c2ln', signatures: [{ username: 'a', signature: '!' }] },
      /the signature of a is not base64$/,
    ],
  ])('with %s are refused as approvals', (_, content, message) => {
    expect(() => readApproval(file('bad', content))).toThrow(message);
  });

  test('may have line breaks, any field order and additional fields', () => {
    const lines = 'c2ln\nbmF0\n';
    const members = { signed: lines, unsigned: 'x', approval_data: tokens[0]?.token };
    const document = { signatures: [{ username: 'a', signature: '' }], tokens: [members] };
    const read = [{ token: tokens[0]?.token, signature: 'c2lnbmF0' }];
    expect(readSigned(file('pasted', document))).toEqual(read);
  });

  test('for a second factor may contain only digests', () => {
    const all = ['second token', 'first token'].map((text) => ({
      unsigned: sha256(text),
      signed: 'c2ln',
    }));
    const read = [tokens[1], tokens[0]].map((one) => ({ token: one?.token, signature: 'c2ln' }));
    expect(readSigned(file('digests', { tokens: all }), tokens)).toEqual(read);
    expect(() => readSigned(file('digests', { tokens: all }), tokens.slice(1))).toThrow(
      /a token has no approval_data$/,
    );
  });
});

describe('input and output files', () => {
  test('that are missing or too long are reported', () => {
    expect(() => readSigned(join(folder, 'none'))).toThrow(
      /cannot be read: there is no such file or folder \(ENOENT\)$/,
    );
    expect(() => readInputFile(folder, 10)).toThrow(/cannot be read: it is a folder \(EISDIR\)$/);
    expect(() => writePrivateFile(folder, '')).toThrow(
      /cannot be written: it is a folder \(EISDIR\)$/,
    );
    expect(() => readInputFile(file('long', 'x'.repeat(11)), 10)).toThrow(
      /has more than 10 bytes$/,
    );
    expect(() => readInputFile('/dev/zero', 10)).toThrow(/has more than 10 bytes$/);
  });

  test('are readable only by their owner, even if they already existed', () => {
    const path = file('old', 'a long text that was here');
    chmodSync(path, 0o644);
    writePrivateFile(path, 'new');
    expect([readInputFile(path, 10), statSync(path).mode & 0o777]).toEqual(['new', 0o600]);
    writePrivateFile('/dev/null', 'nothing');
  });

  test.each([
    [{}, 'Give either --data or --data-path'],
    [{ data: 'YWJj', dataPath: '/dev/null' }, 'Give either --data or --data-path'],
    [{ data: 'YWJ' }, '--data is not base64'],
    [{ data: 'YWJj' }, '--data is longer than 2 bytes'],
  ])('refuses the data %j', (given, message) => {
    expect(() => readData(given, '--data', 2)).toThrow(message);
  });
});

describe('data to sign', () => {
  const long = Buffer.alloc(100_000, 7);
  const digest = (hash: string): Buffer => createHash(hash).update(long).digest();

  test('is sent unchanged if the HSM accepts its length', async () => {
    const how = { mechanism: 'rsa-pkcs', hash: 'sha256', digested: false } as const;
    expect(await signedData({ data: 'YWJj' }, how)).toEqual({ data: 'YWJj', digested: false });
    const most = long.subarray(0, 16_384).toString('base64');
    expect(await signedData({ data: most }, how)).toEqual({ data: most, digested: false });
    const digested = { ...how, digested: true };
    expect(await signedData({ data: 'YWJj' }, digested)).toEqual({ data: 'YWJj', digested: true });
  });

  test.each(['sha1', 'sha224', 'sha256', 'sha384', 'sha512'] as const)(
    'is hashed with %s if it is too long for the HSM',
    async (hash) => {
      const path = join(folder, 'long-data');
      writeFileSync(path, long);
      const how = { mechanism: 'ecdsa', hash, digested: false };
      const expected = { data: digest(hash).toString('base64'), digested: true };
      expect(await signedData({ dataPath: path }, how)).toEqual(expected);
      expect(await signedData({ data: long.toString('base64') }, how)).toEqual(expected);
      // the data is a DigestInfo: signed as is, it gives a signature that OpenSSL verifies
      const { privateKey, publicKey } = rsaPair(1_024);
      const { data } = await signedData({ dataPath: path }, { ...how, mechanism: 'rsa-pkcs' });
      const signature = privateEncrypt(privateKey, Buffer.from(data, 'base64'));
      expect(verify(hash, long, publicKey, signature)).toBe(true);
    },
  );

  test('is refused if it is too long and there is no hash', async () => {
    const data = long.toString('base64');
    for (const how of [{ mechanism: 'ed25519', digested: false }]) {
      await expect(signedData({ data }, how)).rejects.toThrow('--data is longer than 16384 bytes');
    }
  });
});

describe('filters and attributes', () => {
  test('are parsed from one or several words', () => {
    expect(readFilter(['attr.label=a=b attr.class=secret-key', 'key-reference=0xAB'])).toEqual({
      reference: '0x00000000000000ab',
      attributes: { label: 'a=b', class: 'secret-key' },
    });
    expect(readFilter([])).toEqual({ attributes: {} });
    expect(readFilter(['attr.label=two words  attr.sign=true ', ''])).toEqual({
      attributes: { label: 'two words', sign: 'true' },
    });
    const template = 'wrap-template={"sign": true, "wrap": false}';
    expect(readAttributes([`sign=true ${template}`])).toEqual({
      sign: 'true',
      'wrap-template': '{"sign": true, "wrap": false}',
    });
    expect(readAttributes(['sign=true', 'id=0x01'])).toEqual({ sign: 'true', id: '0x01' });
    expect(readAttributes()).toEqual({});
  });

  test.each(['label', 'label=x', 'attr.another=x', 'key-reference=12', '=x'])(
    '%s is not a valid filter',
    (word) => expect(() => readFilter([word])).toThrow(/^'/),
  );

  test('unknown attributes are reported', () => {
    expect(() => readAttributes(['another=true'])).toThrow('Unknown attribute another');
    expect(() => readAttributes(['sign'])).toThrow("'sign' must have the format name=value");
  });
});

describe('a reference file for a private key', () => {
  const reference = '0x000000000000abcd';
  const spki = { type: 'spki', format: 'pem' } as const;
  const generatePublicPem = (kind: string): string =>
    kind === 'rsa'
      ? rsaPair().publicKey.export(spki)
      : generateKeyPairSync('ec', { namedCurve: kind }).publicKey.export(spki);

  test.each(['rsa', 'secp224r1', 'prime256v1', 'secp384r1', 'secp256k1', 'secp521r1'])(
    'parses as the %s key that it refers to, but cannot be used as that key',
    (name) => {
      const publicPem = generatePublicPem(name);
      const kind = name === 'prime256v1' ? 'secp256r1' : name;
      const pem = referencePem({ reference, kind, publicPem }, 'reference-pem') ?? '';
      expect(referenceIn(pem)).toBe(reference);
      const path = file('key.pem', pem);
      const openssl = (...args: string[]): string =>
        execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' });
      expect(openssl('pkey', '-in', path, '-pubout')).toBe(publicPem);
      expect(() => openssl('pkey', '-in', path, '-check', '-noout')).toThrow('Key is invalid');
      expect(createPublicKey(createPrivateKey(pem)).export(spki)).toBe(publicPem);
      const peer = file('peer.pem', generatePublicPem(name));
      const derive = () => openssl('pkeyutl', '-derive', '-inkey', path, '-peerkey', peer);
      expect(derive).toThrow(name === 'rsa' ? 'not supported' : 'Key derivation failed');
      const forge = (): boolean =>
        verify('sha256', long, publicPem, sign('sha256', long, createPrivateKey(pem)));
      expect(forge).toThrow(expect.objectContaining({ code: expect.stringMatching(/^ERR_OSSL_/) }));
    },
  );
  const long = Buffer.from('data');

  test('uses a format that only CloudHSM reads if the key is Ed25519', () => {
    const publicPem = generateKeyPairSync('ed25519').publicKey.export(spki);
    const key = { reference, kind: 'ed25519', publicPem };
    expect(referencePem(key, 'reference-pem')).toBeUndefined();
    const pem = referencePem(key, 'cloudhsm-reference-pem') ?? '';
    expect(pem).toMatch(/^-----BEGIN CLOUDHSM KEY REFERENCE-----\n/);
    expect(referenceIn(pem)).toBe(reference);
  });

  test('is not confused with other content', () => {
    expect(referenceIn('no PEM')).toBeUndefined();
    expect(referenceIn(generatePublicPem('rsa'))).toBeUndefined();
  });
});

test('the history contains no lines with passwords', () => {
  const path = join(folder, 'history');
  expect(readHistory(path)).toEqual([]);
  writeHistory(path, ['user list', 'login --password secret', ' ', 'key list']);
  expect(readHistory(path)).toEqual(['user list', 'key list']);
  expect(readFileSync(path, 'utf8')).not.toMatch(/secret/);
  writeHistory(
    path,
    Array.from({ length: 600 }, (_, at) => `line ${at}`),
  );
  expect(readHistory(path)).toHaveLength(500);
  writeHistory(join(folder, 'none', 'history'), ['nothing is lost']);
});
