// Lengths: too long, too short, or queried with a NULL buffer.
import { createCipheriv, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import type { P11Version } from '../../../src/protocol/p11/wire.js';
import {
  P11Fixture,
  aesKey,
  generateRsa,
  template,
  type OpenedSession,
} from '../../support/pkcs11/p11-fixture.js';

let fixture: P11Fixture;
let opened: OpenedSession;
let rsa: { publicKey: number; privateKey: number };
const AES = randomBytes(32);
let aes = 0;

beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 1 });
  opened = await fixture.open();
  const { client, session } = opened;
  rsa = await generateRsa(opened);
  aes = await client.create(session, aesKey(AES));
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

const SECRET = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.AES };
const OPEN = { [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
const iv = randomBytes(16);
const cbc = (type: number): P11Mechanism => ({ type, parameter: { kind: 'iv', iv } });
const gcm = (ivBytes = 12, tagBits = 128): P11Mechanism => ({
  type: CKM.AES_GCM,
  parameter: {
    kind: 'gcm',
    iv: iv.subarray(0, ivBytes),
    ivBits: 8 * ivBytes,
    aad: null,
    tagBits,
  },
});

describe('a key wrapped with AES-GCM', () => {
  test.each([
    [12, 128],
    [12, 96],
    [16, 128],
  ])('matches OpenSSL, with an IV of %i bytes and a tag of %i bits', async (ivBytes, tagBits) => {
    const { client, session } = opened;
    const value = randomBytes(32);
    const key = await client.create(session, aesKey(value, OPEN));
    const mechanism = gcm(ivBytes, tagBits);
    const wrapped = await client.wrap(session, mechanism, { wrapping: aes, key });
    const options = { authTagLength: tagBits / 8 };
    const cipher = createCipheriv('aes-256-gcm', AES, iv.subarray(0, ivBytes), options);
    const expected = Buffer.concat([cipher.update(value), cipher.final(), cipher.getAuthTag()]);
    expect(Buffer.from(wrapped)).toEqual(expected);
    const by = { unwrapping: aes, wrapped };
    const made = template({ ...SECRET, ...OPEN, [CKA.VALUE_LEN]: 32 });
    const again = await client.unwrap(session, mechanism, by, made);
    const read = await client.attribute(session, again, CKA.VALUE);
    expect(Buffer.from(read as Uint8Array)).toEqual(value);
  });

  test('is refused with a wrong length', async () => {
    const { client, session } = opened;
    const key = await client.create(session, aesKey(randomBytes(32), OPEN));
    const unwrap = (wrapped: Uint8Array, length: number): Promise<number> =>
      client.code('C_UnwrapKey', [
        session,
        gcm(),
        aes,
        wrapped,
        template({ ...SECRET, [CKA.VALUE_LEN]: length }),
      ]);
    const wrapped = await client.wrap(session, gcm(), { wrapping: aes, key });
    expect(await unwrap(wrapped, 32)).toBe(CKR.OK);
    expect(await unwrap(wrapped, 16)).toBe(CKR.TEMPLATE_INCONSISTENT);
    expect(await unwrap(wrapped.subarray(0, 16), 32)).toBe(CKR.WRAPPED_KEY_LEN_RANGE);
    const short = [session, { type: CKM.RSA_PKCS }, rsa.privateKey, wrapped] as const;
    expect(await client.code('C_UnwrapKey', [...short, template(SECRET)])).toBe(
      CKR.WRAPPED_KEY_LEN_RANGE,
    );
  });
});

test.each<[string, P11Mechanism, number]>([
  ['AES-ECB', { type: CKM.AES_ECB }, 31],
  ['AES-CBC', cbc(CKM.AES_CBC), 17],
  ['AES-CBC-PAD', cbc(CKM.AES_CBC_PAD), 15],
  ['AES-CBC-PAD', cbc(CKM.AES_CBC_PAD), 0],
  ['AES-GCM', gcm(), 15],
  ['RSA PKCS #1', { type: CKM.RSA_PKCS }, 255],
  ['RSA PKCS #1', { type: CKM.RSA_PKCS }, 257],
])(
  'a ciphertext that %s cannot have produced is recognized by its length',
  async (_, mechanism, length) => {
    const { client, session } = opened;
    const key = mechanism.type === CKM.RSA_PKCS ? rsa.privateKey : aes;
    await client.call('C_DecryptInit', [session, mechanism, key]);
    expect(await client.code('C_Decrypt', [session, randomBytes(length), 512])).toBe(
      CKR.ENCRYPTED_DATA_LEN_RANGE,
    );
  },
);

describe('an object', () => {
  test.each([true, false])('over the size limit is refused (token: %s)', async (onToken) => {
    const { client, session } = opened;
    const data = (bytes: number, rest = {}): Promise<number> =>
      client.code('C_CreateObject', [
        session,
        template({
          [CKA.CLASS]: CKO.DATA,
          [CKA.TOKEN]: onToken,
          [CKA.VALUE]: randomBytes(bytes),
          ...rest,
        }),
      ]);
    const most = LIMITS.p11_object_max_bytes;
    expect(await data(most)).toBe(CKR.OK);
    for (const more of [1, 1 << 20]) {
      expect(await data(most + more)).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
    }
    const long = { [CKA.APPLICATION]: 'a'.repeat(LIMITS.p11_extra_max_bytes + 1) };
    expect(await data(1, long)).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
    const half = 'a'.repeat(LIMITS.p11_extra_max_bytes / 2 + 1);
    const together = { [CKA.APPLICATION]: half, [CKA.OBJECT_ID]: half };
    expect(await data(1, together)).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
    expect(await data(1)).toBe(CKR.OK);
  });

  test('has recover attributes that match its usage attributes', async () => {
    const { client, session } = opened;
    const generate = (open: object, secret: object): Promise<[number, number]> =>
      client.call('C_GenerateKeyPair', [
        session,
        { type: CKM.RSA_PKCS_KEY_PAIR_GEN },
        template({ [CKA.MODULUS_BITS]: 2_048, ...open }),
        template({ ...secret }),
      ]);
    const [open, secret] = await generate(
      { [CKA.VERIFY]: true, [CKA.VERIFY_RECOVER]: true },
      { [CKA.SIGN]: true, [CKA.SIGN_RECOVER]: true },
    );
    expect(await client.attribute(session, open, CKA.VERIFY_RECOVER)).toBe(true);
    expect(await client.attribute(session, secret, CKA.SIGN_RECOVER)).toBe(true);
    expect(await client.attribute(session, rsa.privateKey, CKA.SIGN_RECOVER)).toBe(false);
    const less = template({ [CKA.SIGN_RECOVER]: false });
    const [copy] = await client.call('C_CopyObject', [session, secret, less]);
    expect(await client.attribute(session, copy, CKA.SIGN_RECOVER)).toBe(false);
    const other = generate({}, { [CKA.SIGN]: false, [CKA.SIGN_RECOVER]: true });
    await expect(other).rejects.toMatchObject({ rv: CKR.TEMPLATE_INCONSISTENT });
  });
});

describe('an update call', () => {
  const encrypted = (data: Uint8Array): Buffer =>
    createCipheriv('aes-256-ecb', AES, null).setAutoPadding(false).update(data);

  test('with a NULL output buffer is a length query, and the data is sent again', async () => {
    const { client, session } = await fixture.open({ offer: 2, pin: fixture.pin });
    const key = await client.create(session, aesKey(AES));
    const data = randomBytes(48);
    await client.call('C_EncryptInit', [session, { type: CKM.AES_ECB }, key]);
    const made: Uint8Array[] = [];
    for (const [from, to] of [
      [0, 5],
      [5, 10],
      [10, 41],
      [41, 48],
    ] as const) {
      const part = data.subarray(from, to);
      const [length] = await client.call('C_EncryptUpdate', [session, part, 'none']);
      expect((length as number) % 16).toBe(0);
      const [some] = await client.call('C_EncryptUpdate', [session, part, 64]);
      made.push(some as Uint8Array);
    }
    await client.call('C_EncryptFinal', [session, 64]);
    expect(Buffer.concat(made)).toEqual(encrypted(data));
  });

  test.each([true, false])(
    'with an empty output buffer consumes the data, as old clients expect (equal pieces: %s)',
    async (areEqual) => {
      const { client, session } = await fixture.open({ offer: 0, pin: fixture.pin });
      const key = await client.create(session, aesKey(AES));
      const data = areEqual ? Buffer.alloc(16) : randomBytes(16);
      await client.call('C_EncryptInit', [session, { type: CKM.AES_ECB }, key]);
      for (const at of [0, 5]) {
        await client.call('C_EncryptUpdate', [session, data.subarray(at, at + 5), 'none']);
      }
      const [made] = await client.call('C_EncryptUpdate', [session, data.subarray(10), 64]);
      expect(Buffer.from(made as Uint8Array)).toEqual(encrypted(data));
    },
  );

  test.each<P11Version>([0, 2])(
    'is refused for single-part mechanisms (client version %i)',
    async (offer) => {
      const { client, session } = await fixture.open({ offer, pin: fixture.pin });
      const [publicKey] = await client.call('C_GenerateKeyPair', [
        session,
        { type: CKM.RSA_PKCS_KEY_PAIR_GEN },
        template({ [CKA.MODULUS_BITS]: 2_048 }),
        template({}),
      ]);
      await client.call('C_EncryptInit', [session, { type: CKM.RSA_PKCS }, publicKey]);
      const update = [session, randomBytes(5), 'none'] as const;
      expect(await client.code('C_EncryptUpdate', [...update])).toBe(CKR.FUNCTION_NOT_SUPPORTED);
    },
  );
});
