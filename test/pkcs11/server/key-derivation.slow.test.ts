import { createHmac, hkdfSync, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { HASH_NAMES, HASHES } from '../../../src/core/cryptography/hashes.js';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import type { KdfInput, P11Mechanism, P11Parameter } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import {
  P11Fixture,
  aesKey,
  template,
  type OpenedSession,
} from '../../support/pkcs11/p11-fixture.js';

/**
 * Mechanisms that derive keys from secret keys. Only Keyspan's own PKCS #11 module supports them.
 */
let fixture: P11Fixture;
let opened: OpenedSession;
let aes = 0;
const AES = randomBytes(32);
const OPEN = { [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
const NOTHING = new Uint8Array(0);
const hex = (text: string): Buffer => Buffer.from(text, 'hex');

beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
  opened = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
  const { client, session } = opened;
  aes = await client.create(session, aesKey(AES, { [CKA.DERIVE]: true }));
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

const readValue = (key: number): Promise<Buffer> => opened.client.readValue(opened.session, key);

/** Creates a generic secret from which other keys may be derived. */
const secret = (value: Uint8Array): Promise<number> =>
  opened.client.create(opened.session, derived({ [CKA.VALUE]: value, [CKA.DERIVE]: true }));

const derived = (more: object = {}) =>
  template({
    [CKA.CLASS]: CKO.SECRET_KEY,
    [CKA.KEY_TYPE]: CKK.GENERIC_SECRET,
    ...OPEN,
    ...more,
  });

describe('the KDF in counter mode', () => {
  const kdf = (
    prf: number,
    inputs: readonly KdfInput[],
    type: number = CKM.SP800_108_COUNTER_KDF,
  ): P11Mechanism => ({ type, parameter: { kind: 'kdf', prf, inputs } });
  const counter = { type: 'counter', isLittleEndian: false, bits: 32 } as const;
  const text = (value: string): KdfInput => ({ type: 'bytes', value: Buffer.from(value) });

  test("matches NIST's vector for AES-CMAC", async () => {
    const { client, session } = opened;
    const base = hex('c10b152e8c97b77e18704e0f0bd38305');
    const key = await client.create(session, aesKey(base, { [CKA.DERIVE]: true }));
    const fixed =
      '98cd4cbbbebe15d17dc86e6dbad800a2dcbd64f7c7ad0e78e9cf94ffdba89d03' +
      'e97eadf6c4f7b806caf52aa38f09d0eb71d71f497bcc6906b48d36c4';
    const by = kdf(CKM.AES_CMAC, [counter, { type: 'bytes', value: hex(fixed) }]);
    const made = await client.derive(session, by, key, derived());
    expect((await readValue(made)).toString('hex')).toBe('26faf61908ad9ee881b8305c221db53f');
  });

  test('includes the length of the key, or of all rounds, in its input', async () => {
    const { client, session } = opened;
    const inputs = (of: 'keys' | 'segments', isLittleEndian: boolean): KdfInput[] => [
      text('label'),
      { ...counter, bits: 16 },
      text('context'),
      { type: 'length', of, isLittleEndian, bits: 24 },
    ];
    const expected = (length: string): Buffer => {
      const round = (count: number): Buffer =>
        createHmac('sha512', AES)
          .update('label')
          .update(Buffer.of(0, count))
          .update('context')
          .update(hex(length))
          .digest();
      return Buffer.concat([round(1), round(2)]).subarray(0, 80);
    };
    const type = CKM.CLOUDHSM_SP800_108_COUNTER_KDF;
    for (const [by, length] of [
      [inputs('keys', false), '000280'],
      [inputs('segments', true), '000400'],
    ] as const) {
      const mechanism = kdf(CKM.SHA512_HMAC, by, type);
      const made = await client.derive(session, mechanism, aes, derived({ [CKA.VALUE_LEN]: 80 }));
      expect(await readValue(made)).toEqual(expected(length));
    }
  });

  test.each<[string, P11Mechanism, number]>([
    ['no counter', kdf(CKM.SHA256_HMAC, [text('a')]), CKR.MECHANISM_PARAM_INVALID],
    ['two counters', kdf(CKM.SHA256_HMAC, [counter, counter]), CKR.MECHANISM_PARAM_INVALID],
    [
      'a counter of 12 bits',
      kdf(CKM.SHA256_HMAC, [{ ...counter, bits: 12 }]),
      CKR.MECHANISM_PARAM_INVALID,
    ],
    [
      'a length of 7 bits',
      kdf(CKM.SHA256_HMAC, [
        counter,
        { type: 'length', of: 'keys', isLittleEndian: false, bits: 7 },
      ]),
      CKR.MECHANISM_PARAM_INVALID,
    ],
    [
      'two lengths',
      kdf(CKM.SHA256_HMAC, [
        counter,
        { type: 'length', of: 'keys', isLittleEndian: false, bits: 32 },
        { type: 'length', of: 'keys', isLittleEndian: false, bits: 32 },
      ]),
      CKR.MECHANISM_PARAM_INVALID,
    ],
    ['a hash as its PRF', kdf(CKM.SHA256, [counter]), CKR.MECHANISM_PARAM_INVALID],
    [
      'data that is too long',
      kdf(CKM.SHA256_HMAC, [counter, { type: 'bytes', value: Buffer.alloc(20_000) }]),
      CKR.MECHANISM_PARAM_INVALID,
    ],
    ['no parameter', { type: CKM.SP800_108_COUNTER_KDF }, CKR.MECHANISM_PARAM_INVALID],
  ])('refuses %s', async (_, mechanism, rv) => {
    const { client, session } = opened;
    const work = client.derive(session, mechanism, aes, derived());
    await expect(work).rejects.toMatchObject({ rv });
  });

  test('computes CMACs only with AES keys', async () => {
    const key = await secret(randomBytes(16));
    const work = opened.client.derive(opened.session, kdf(CKM.AES_CMAC, [counter]), key, derived());
    await expect(work).rejects.toMatchObject({ rv: CKR.KEY_TYPE_INCONSISTENT });
  });
});

describe('HKDF', () => {
  type Hkdf = Extract<P11Parameter, { kind: 'hkdf' }>;
  const hkdf = (more: Partial<Hkdf>, type: number = CKM.HKDF_DERIVE): P11Mechanism => ({
    type,
    parameter: {
      kind: 'hkdf',
      extracts: true,
      expands: true,
      hash: CKM.SHA256,
      saltType: 2,
      salt: hex('000102030405060708090a0b0c'),
      saltKey: 0,
      info: hex('f0f1f2f3f4f5f6f7f8f9'),
      ...more,
    },
  });
  const IKM = Buffer.alloc(22, 0x0b);
  const made =
    '3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865';

  test('matches RFC 5869, as a key and as data', async () => {
    const { client, session } = opened;
    const base = await secret(IKM);
    const key = await client.derive(session, hkdf({}), base, derived({ [CKA.VALUE_LEN]: 42 }));
    expect((await readValue(key)).toString('hex')).toBe(made);
    const isData = template({ [CKA.CLASS]: CKO.DATA, [CKA.VALUE_LEN]: 42, [CKA.TOKEN]: true });
    const data = await client.derive(session, hkdf({}, CKM.HKDF_DATA), base, isData);
    expect((await readValue(data)).toString('hex')).toBe(made);
    expect(await client.attribute(session, data, CKA.PRIVATE)).toBe(true);
    expect(await client.find(session, template({ [CKA.CLASS]: CKO.DATA }))).toEqual([data]);
    await client.destroy(session, data);
  });

  test.each(HASH_NAMES)('takes the HMAC of %s for the hash, as Java sends it', async (name) => {
    const { client, session } = opened;
    const mechanism = hkdf({ hash: HASHES[name].hmac, saltType: 1, salt: null, info: null });
    const size = derived({ [CKA.VALUE_LEN]: 42 });
    const key = await client.derive(session, mechanism, await secret(IKM), size);
    expect(await readValue(key)).toEqual(Buffer.from(hkdfSync(name, IKM, NOTHING, NOTHING, 42)));
  });

  test('takes the salt from a key, or works without a salt', async () => {
    const { client, session } = opened;
    const base = await secret(IKM);
    const salted = await client.derive(
      session,
      hkdf({ saltType: 4, salt: null, saltKey: aes, info: null }),
      base,
      derived({ [CKA.KEY_TYPE]: CKK.AES, [CKA.VALUE_LEN]: 32 }),
    );
    const expected = (salt: Uint8Array): Buffer =>
      Buffer.from(hkdfSync('sha256', IKM, salt, NOTHING, 32));
    expect(await readValue(salted)).toEqual(expected(AES));
    const plain = hkdf({ saltType: 1, salt: null, info: null });
    expect(await readValue(await client.derive(session, plain, base, derived()))).toEqual(
      expected(NOTHING),
    );
  });

  test.each<[string, Partial<Hkdf>, object, number]>([
    [
      'neither extract nor expand',
      { extracts: false, expands: false },
      {},
      CKR.MECHANISM_PARAM_INVALID,
    ],
    ['an unknown hash', { hash: CKM.AES_ECB }, {}, CKR.MECHANISM_PARAM_INVALID],
    ['an unknown salt type', { saltType: 3 }, {}, CKR.MECHANISM_PARAM_INVALID],
    ['an invalid salt key', { saltType: 4, saltKey: 9_999 }, {}, CKR.KEY_HANDLE_INVALID],
    [
      'an extract-only key of the wrong length',
      { expands: false },
      { [CKA.VALUE_LEN]: 20 },
      CKR.KEY_SIZE_RANGE,
    ],
    ['a key that is too long', {}, { [CKA.VALUE_LEN]: 801 }, CKR.KEY_SIZE_RANGE],
  ])('refuses %s', async (_, more, of, rv) => {
    const work = opened.client.derive(opened.session, hkdf(more), aes, derived(of));
    await expect(work).rejects.toMatchObject({ rv });
  });
});
