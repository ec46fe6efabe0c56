import * as sha2 from '@noble/hashes/sha2.js';
import * as sha3 from '@noble/hashes/sha3.js';
import { ml_dsa44 } from '@noble/post-quantum/ml-dsa.js';
import { getMessagePrehash } from '@noble/post-quantum/utils.js';
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import { setOfSpki } from '../../../src/core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import type { P11Attribute } from '../../../src/protocol/p11/attributes.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import {
  P11Fixture,
  aesKey,
  template,
  type OpenedSession,
} from '../../support/pkcs11/p11-fixture.js';

/** Deterministic signatures generated with OpenSSL 4. */
const { message, mlDsa } = JSON.parse(readFileSync('test/vectors/post-quantum.json', 'utf8')) as {
  message: string;
  mlDsa: Record<string, Record<'signature' | 'withContext' | 'hashed', string>>;
};
const MESSAGE = Buffer.from(message);
const SEED = Buffer.from(Array.from({ length: 32 }, (_, at) => at));
const SETS = [
  ['ML_DSA_44', 1, 1_312, 2_420],
  ['ML_DSA_65', 2, 1_952, 3_309],
  ['ML_DSA_87', 3, 2_592, 4_627],
] as const;
const DETERMINISTIC = 2;
const OPEN = { [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
const ML_DSA: P11Mechanism = { type: CKM.ML_DSA };

let fixture: P11Fixture;
let opened: OpenedSession;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
  opened = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

const sha256 = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex');

const withContext = (
  text: string,
  { type = CKM.ML_DSA, hedge = DETERMINISTIC, hash = 0 }: Record<string, number> = {},
): P11Mechanism => ({
  type,
  parameter: { kind: 'sign-context', hedge, context: Buffer.from(text), hash },
});

type Values = Parameters<typeof template>[0];
const generate = (
  publicKey: Values,
  privateKey: Values = {},
): Promise<{ publicKey: number; privateKey: number }> =>
  opened.client.generateKeyPair(
    opened.session,
    { type: CKM.ML_DSA_KEY_PAIR_GEN },
    { publicKey: template(publicKey), privateKey: template(privateKey) },
  );

const keyTemplate = (kind: number, values: Values): P11Attribute[] =>
  template({ [CKA.CLASS]: kind, [CKA.KEY_TYPE]: CKK.ML_DSA, ...values });

test.each(SETS)('%s signs as OpenSSL does', async (set, ckp, _, length) => {
  const { client, session } = opened;
  const create = (values: Values): Promise<number> =>
    client.create(session, keyTemplate(CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: ckp, ...values }));
  const key = await create({ [CKA.SEED]: SEED, ...OPEN });
  const seedless = await create({
    [CKA.VALUE]: await client.readValue(session, key),
    [CKA.TOKEN]: true,
  });
  const known = mlDsa[set];
  const digest = createHash('sha384').update(MESSAGE).digest();
  const given: [P11Mechanism, Uint8Array, string | undefined][] = [
    [withContext(''), MESSAGE, known?.signature],
    [withContext('orders'), MESSAGE, known?.withContext],
    [withContext('orders', { type: CKM.HASH_ML_DSA_SHA384 }), MESSAGE, known?.hashed],
    [withContext('orders', { type: CKM.HASH_ML_DSA, hash: CKM.SHA384 }), digest, known?.hashed],
  ];
  for (const [mechanism, data, expected] of given) {
    const signature = await client.sign(session, mechanism, key, data);
    expect(signature).toHaveLength(length);
    expect(sha256(signature)).toBe(expected);
  }
  const signature = await client.sign(session, withContext('orders'), seedless, MESSAGE);
  expect(sha256(signature)).toBe(known?.withContext);
});

test.each(SETS)(
  '%s: a generated key pair has the expected attributes',
  async (set, ckp, bytes, length) => {
    const { client, session } = opened;
    const asked = { [CKA.PARAMETER_SET]: ckp };
    const { publicKey, privateKey } = await generate({ ...asked, [CKA.TOKEN]: true }, asked);
    const types = [CKA.KEY_TYPE, CKA.PARAMETER_SET, CKA.KEY_GEN_MECHANISM, CKA.LOCAL];
    for (const key of [publicKey, privateKey]) {
      const read = await client.getAttributes(session, key, types);
      expect(read.map(({ value }) => value)).toEqual([
        CKK.ML_DSA,
        ckp,
        CKM.ML_DSA_KEY_PAIR_GEN,
        true,
      ]);
    }
    const value = await client.readValue(session, publicKey);
    expect(value).toHaveLength(bytes);
    const spki = (await client.attribute(session, publicKey, CKA.PUBLIC_KEY_INFO)) as Uint8Array;
    expect(setOfSpki(spki)).toBe(set);
    expect(extractPublicKeyBits(spki)).toEqual(value);
    const secrets = [CKA.VALUE, CKA.SEED].map((type) => ({ type, capacity: 0 }));
    const { rv } = await client.attributesInto(session, privateKey, secrets);
    expect(rv).toBe(CKR.ATTRIBUTE_SENSITIVE);
    const signature = await client.sign(session, ML_DSA, privateKey, MESSAGE);
    expect(signature).toHaveLength(length);
    await client.verify(session, ML_DSA, publicKey, { data: MESSAGE, signature });
  },
);

test.each([
  ['SHA2-224', 0x23, CKM.SHA224, sha2.sha224],
  ['SHA2-256', 0x24, CKM.SHA256, sha2.sha256],
  ['SHA2-384', 0x25, CKM.SHA384, sha2.sha384],
  ['SHA2-512', 0x26, CKM.SHA512, sha2.sha512],
  ['SHA3-224', 0x27, CKM.SHA3_224, sha3.sha3_224],
  ['SHA3-256', 0x28, CKM.SHA3_256, sha3.sha3_256],
  ['SHA3-384', 0x29, CKM.SHA3_384, sha3.sha3_384],
  ['SHA3-512', 0x2a, CKM.SHA3_512, sha3.sha3_512],
  ['SHAKE-128', 0x2b, undefined, sha3.shake128_32],
  ['SHAKE-256', 0x2c, undefined, sha3.shake256_64],
])("HashML-DSA with %s agrees with noble's own encoding", async (name, type, hash, nobleHash) => {
  const { client, session } = opened;
  const { publicKey, privateKey } = await generate({ [CKA.PARAMETER_SET]: 1 });
  const mechanism = withContext('orders', { type });
  const signature = await client.sign(session, mechanism, privateKey, MESSAGE);
  await client.verify(session, mechanism, publicKey, { data: MESSAGE, signature });
  const value = await client.readValue(session, publicKey);
  const context = Buffer.from('orders');
  // noble's `prehash` refuses the hashes of 224 bits, which PKCS #11 offers
  const encoded = getMessagePrehash(nobleHash, MESSAGE, context);
  expect(ml_dsa44.internal.verify(signature, encoded, value)).toBe(true);
  if (hash === undefined) return;
  const digest = createHash(name).update(MESSAGE).digest();
  const forDigest = withContext('orders', { type: CKM.HASH_ML_DSA, hash });
  expect(await client.sign(session, forDigest, privateKey, digest)).toEqual(signature);
});

test('a signature covers its context, its hash and the whole message', async () => {
  const { client, session } = opened;
  const { publicKey, privateKey } = await generate({ [CKA.PARAMETER_SET]: 1 });
  const data = randomBytes(1_100_000);
  const pieces = { pieceBytes: 400_000 };
  const mechanism = withContext('orders');
  const signature = await client.sign(session, mechanism, privateKey, data, pieces);
  expect(Buffer.compare(await client.sign(session, mechanism, privateKey, data), signature)).toBe(
    0,
  );
  await client.verify(session, mechanism, publicKey, { data, signature }, pieces);
  // the hedge parameter affects only signing, not verification
  const unknown = withContext('orders', { hedge: 9 });
  await client.verify(session, unknown, publicKey, { data, signature });
  const hedged = withContext('orders', { hedge: 1 });
  expect(Buffer.compare(await client.sign(session, hedged, privateKey, data), signature)).not.toBe(
    0,
  );
  const others: [P11Mechanism, Uint8Array, Uint8Array, number][] = [
    [ML_DSA, data, signature, CKR.SIGNATURE_INVALID],
    [withContext('order'), data, signature, CKR.SIGNATURE_INVALID],
    [
      withContext('orders', { type: CKM.HASH_ML_DSA_SHA256 }),
      data,
      signature,
      CKR.SIGNATURE_INVALID,
    ],
    [mechanism, data.subarray(1), signature, CKR.SIGNATURE_INVALID],
    [mechanism, data, signature.subarray(1), CKR.SIGNATURE_LEN_RANGE],
  ];
  for (const [by, signed, given, code] of others) {
    const work = client.verify(session, by, publicKey, { data: signed, signature: given });
    expect(await refusal(work)).toBe(code);
  }
});

test('keys can be imported, and exported if their attributes allow it', async () => {
  const { client, session } = opened;
  const { publicKey, privateKey } = await generate({ [CKA.PARAMETER_SET]: 2 }, OPEN);
  const value = await client.readValue(session, publicKey);
  const asked = { [CKA.PARAMETER_SET]: 2, [CKA.VALUE]: value };
  const open = await client.create(session, keyTemplate(CKO.PUBLIC_KEY, asked));
  const seed = (await client.attribute(session, privateKey, CKA.SEED)) as Uint8Array;
  const expanded = await client.readValue(session, privateKey);
  expect([seed.length, expanded.length]).toEqual([32, 4_032]);
  const both = { [CKA.PARAMETER_SET]: 2, [CKA.SEED]: seed, [CKA.VALUE]: expanded };
  const wrapping = await client.create(session, aesKey(randomBytes(32)));
  const wrap = { type: CKM.AES_KEY_WRAP_PAD };
  const wrapped = await client.wrap(session, wrap, { wrapping, key: privateKey });
  const keys = [
    await client.create(session, keyTemplate(CKO.PRIVATE_KEY, both)),
    await client.copy(session, privateKey, template({ [CKA.TOKEN]: true })),
    await client.unwrap(
      session,
      wrap,
      { unwrapping: wrapping, wrapped },
      keyTemplate(CKO.PRIVATE_KEY, {}),
    ),
  ];
  for (const key of keys) {
    const signature = await client.sign(session, ML_DSA, key, MESSAGE);
    await client.verify(session, ML_DSA, open, { data: MESSAGE, signature });
  }
  // the expanded key belongs to a different seed
  const wrong = keyTemplate(CKO.PRIVATE_KEY, { ...both, [CKA.SEED]: SEED });
  expect(await client.code('C_CreateObject', [session, wrong])).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
});

test('an operation fails over to another HSM', async () => {
  const { client, session } = opened;
  const onToken = { [CKA.TOKEN]: true };
  const { publicKey, privateKey } = await generate({ ...onToken, [CKA.PARAMETER_SET]: 1 }, onToken);
  for (const at of [0, 1]) {
    await client.call('C_SignInit', [session, ML_DSA, privateKey]);
    await client.call('C_SignUpdate', [session, MESSAGE]);
    signal((await fixture.daemon.hsms())[at]?.pid, 'SIGKILL');
    const [signature] = await client.call('C_SignFinal', [session, 5_000]);
    const signed = { data: MESSAGE, signature: signature as Uint8Array };
    await client.verify(session, ML_DSA, publicKey, signed);
    await fixture.daemon.allActive();
  }
});

test('invalid input gets a specific return value', async () => {
  const { client, session } = opened;
  expect(await refusal(generate({}))).toBe(CKR.TEMPLATE_INCOMPLETE);
  expect(await refusal(generate({ [CKA.PARAMETER_SET]: 4 }))).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
  expect(await refusal(generate({ [CKA.PARAMETER_SET]: 1 }, { [CKA.PARAMETER_SET]: 2 }))).toBe(
    CKR.TEMPLATE_INCONSISTENT,
  );
  const { publicKey, privateKey } = await generate({ [CKA.PARAMETER_SET]: 1 });
  const value = await client.readValue(session, publicKey);
  const created: [number, Values, number][] = [
    [CKO.PUBLIC_KEY, { [CKA.VALUE]: value }, CKR.TEMPLATE_INCOMPLETE],
    [CKO.PUBLIC_KEY, { [CKA.PARAMETER_SET]: 1 }, CKR.TEMPLATE_INCOMPLETE],
    [CKO.PUBLIC_KEY, { [CKA.PARAMETER_SET]: 2, [CKA.VALUE]: value }, CKR.ATTRIBUTE_VALUE_INVALID],
    [CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.VALUE]: value }, CKR.ATTRIBUTE_VALUE_INVALID],
    [CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.SEED]: value }, CKR.ATTRIBUTE_VALUE_INVALID],
  ];
  for (const [kind, values, code] of created) {
    expect(await client.code('C_CreateObject', [session, keyTemplate(kind, values)])).toBe(code);
  }
  const refused: [P11Mechanism, number][] = [
    [withContext('x'.repeat(256)), CKR.MECHANISM_PARAM_INVALID],
    [withContext('', { hedge: 3 }), CKR.MECHANISM_PARAM_INVALID],
    [withContext('', { hash: CKM.SHA256 }), CKR.MECHANISM_PARAM_INVALID],
    [withContext('', { type: CKM.HASH_ML_DSA, hash: CKM.SHA_1 }), CKR.MECHANISM_PARAM_INVALID],
    [{ type: CKM.HASH_ML_DSA }, CKR.MECHANISM_PARAM_INVALID],
    [{ type: CKM.ECDSA }, CKR.KEY_TYPE_INCONSISTENT],
    [{ type: CKM.ML_DSA_KEY_PAIR_GEN }, CKR.MECHANISM_INVALID],
  ];
  for (const [mechanism, code] of refused) {
    expect(await client.code('C_SignInit', [session, mechanism, privateKey])).toBe(code);
  }
  const hashed = withContext('', { type: CKM.HASH_ML_DSA, hash: CKM.SHA256 });
  expect(await refusal(client.sign(session, hashed, privateKey, MESSAGE))).toBe(CKR.DATA_LEN_RANGE);
  await client.call('C_SignInit', [session, hashed, privateKey]);
  expect(await client.code('C_SignUpdate', [session, MESSAGE])).toBe(CKR.FUNCTION_NOT_SUPPORTED);
});
