// SoftHSM2 gives one return value for several causes. Each cause must get its own reason, or none.
import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';

type Attributes = Parameters<typeof template>[0];
type Pair = { readonly publicKey: number; readonly privateKey: number };

const fixture = new ProfileFixture();
let user: UserSession;
let keys: { rsa: Pair; ec: Pair; aes: number };

const P256 = { [CKA.EC_PARAMS]: CURVES.secp256r1.parameters };
const generatePair = (type: number, open: Attributes, secret: Attributes): Promise<Pair> =>
  user.client.generateKeyPair(
    user.session,
    { type },
    { publicKey: template(open), privateKey: template(secret) },
  );
const create = (attributes: Attributes): Promise<number> =>
  user.client.create(user.session, aesKey(Buffer.alloc(16, 1), attributes));

beforeAll(async () => {
  await fixture.start('softhsm');
  user = await fixture.logIn();
  const secret = { [CKA.DERIVE]: true, [CKA.EXTRACTABLE]: true, [CKA.WRAP_WITH_TRUSTED]: false };
  keys = {
    rsa: await generatePair(CKM.RSA_PKCS_KEY_PAIR_GEN, { [CKA.MODULUS_BITS]: 1_024 }, secret),
    ec: await generatePair(CKM.EC_KEY_PAIR_GEN, P256, secret),
    aes: await create({ [CKA.DERIVE]: true, [CKA.EXTRACTABLE]: true }),
  };
});
afterAll(async () => {
  await user[Symbol.asyncDispose]();
  await fixture[Symbol.asyncDispose]();
});

const sign = (mechanism: P11Mechanism, key: number, bytes: number) =>
  user.client.sign(user.session, mechanism, key, Buffer.alloc(bytes, 255));
const decrypt = (mechanism: P11Mechanism, key: number, bytes: number) =>
  user.client.decrypt(user.session, mechanism, key, Buffer.alloc(bytes, 1));
const wrap = (type: number, wrapping: number, key: number) =>
  user.client.wrap(user.session, { type }, { wrapping, key });
const unwrapNothing = (mechanism: P11Mechanism) =>
  user.client.call('C_UnwrapKey', [user.session, mechanism, keys.rsa.privateKey, null, []]);
const SECRET = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.GENERIC_SECRET };
const derive = (key: number, publicData: Uint8Array | null, attributes: Attributes = SECRET) => {
  const parameter = { kind: 'ecdh', kdf: 1, sharedData: null, publicData } as const;
  return user.client.derive(
    user.session,
    { type: CKM.ECDH1_DERIVE, parameter },
    key,
    template(attributes),
  );
};
const change = async (given: Attributes, changes: Attributes) =>
  user.client.call('C_SetAttributeValue', [user.session, await create(given), template(changes)]);
const oaep = (hash: number, mgf: number): P11Mechanism => ({
  type: CKM.RSA_PKCS_OAEP,
  parameter: { kind: 'oaep', hash, mgf, source: 1, label: null },
});
const pss = (mgf: number, saltLength: number): P11Mechanism => ({
  type: CKM.SHA256_RSA_PKCS_PSS,
  parameter: { kind: 'pss', hash: CKM.SHA256, mgf, saltLength },
});
const gcm = (tagBits: number): P11Mechanism => ({
  type: CKM.AES_GCM,
  parameter: { kind: 'gcm', iv: Buffer.alloc(12), ivBits: 96, aad: null, tagBits },
});
const CBC_PAD = { type: CKM.AES_CBC_PAD, parameter: { kind: 'iv', iv: Buffer.alloc(16) } } as const;
const BOTH = { [CKA.SENSITIVE]: true, [CKA.EXTRACTABLE]: true };
const POINT = Buffer.alloc(65, 4);

/** `template` would sort the attributes by their numbers. */
const LOCKED_EARLY = [
  ...template(SECRET),
  { type: CKA.MODIFIABLE, value: false },
  { type: CKA.SIGN, value: true },
];
const WITH_DATA = { kind: 'data', data: Buffer.alloc(16) } as const;

function importPaddedRsa(): Promise<number> {
  const jwk = generateKeyPairSync('rsa', { modulusLength: 1_024 }).privateKey.export({
    format: 'jwk',
  });
  const [n, e, d] = [jwk.n, jwk.e, jwk.d].map((part) => Buffer.from(part, 'base64url'));
  return user.client.create(
    user.session,
    template({
      [CKA.CLASS]: CKO.PRIVATE_KEY,
      [CKA.KEY_TYPE]: CKK.RSA,
      [CKA.MODULUS]: Buffer.concat([Buffer.of(0), n]),
      [CKA.PUBLIC_EXPONENT]: e,
      [CKA.PRIVATE_EXPONENT]: d,
    }),
  );
}

test.for<readonly [string, () => Promise<unknown>, RegExp]>([
  [
    'ECDSA with an RSA key',
    () => sign({ type: CKM.ECDSA }, keys.rsa.privateKey, 32),
    /needs an EC key, not the CKK_RSA/,
  ],
  [
    'RSA with an EC key',
    () => sign({ type: CKM.RSA_PKCS }, keys.ec.privateKey, 32),
    /needs an RSA key, not the CKK_EC/,
  ],
  [
    'too much input for RSA',
    () => sign({ type: CKM.RSA_PKCS }, keys.rsa.privateKey, 120),
    /120 bytes.* at most 117/,
  ],
  [
    'raw RSA above the modulus',
    () => sign({ type: CKM.RSA_X_509 }, keys.rsa.privateKey, 128),
    /^(?!.*128 bytes)/,
  ],
  ['PSS with two hashes', () => sign(pss(1, 32), keys.rsa.privateKey, 8), /matching hash and MGF/],
  [
    'PSS with a long salt',
    () => sign(pss(2, 120), keys.rsa.privateKey, 8),
    /salt has 120 bytes.* at most 94/,
  ],
  ['bad padding', () => decrypt(CBC_PAD, keys.aes, 16), /padding is invalid/],
  [
    'a short RSA ciphertext',
    () => decrypt({ type: CKM.RSA_PKCS }, keys.rsa.privateKey, 100),
    /100 bytes.* 128/,
  ],
  [
    'decrypting with an EC key',
    () => decrypt({ type: CKM.RSA_PKCS }, keys.ec.privateKey, 32),
    /CKK_EC/,
  ],
  [
    'OAEP with SHA-256',
    () => decrypt(oaep(CKM.SHA256, 2), keys.rsa.privateKey, 128),
    /only CKM_SHA_1/,
  ],
  ['valid OAEP without input', () => unwrapNothing(oaep(CKM.SHA_1, 1)), /NULL/],
  ['ECDH with an RSA key', () => derive(keys.rsa.privateKey, POINT), /CKK_RSA/],
  ['ECDH with a bad point', () => derive(keys.ec.privateKey, POINT), /public key is not a point/],
  [
    'ECDH without a point',
    () => derive(keys.ec.privateKey, null),
    /needs the other party's public key$/,
  ],
  [
    'deriving without a class',
    () => derive(keys.ec.privateKey, POINT, { [CKA.KEY_TYPE]: CKK.DES3 }),
    /lacks CKA_CLASS$/,
  ],
  [
    'RSA wrapping a private key',
    () => wrap(CKM.RSA_PKCS, keys.rsa.publicKey, keys.ec.privateKey),
    /wraps only secret keys, not/,
  ],
  [
    'a wrap template that differs',
    async () => {
      const wanted = template({ [CKA.SENSITIVE]: true });
      return wrap(CKM.AES_KEY_WRAP, await create({ [CKA.WRAP_TEMPLATE]: wanted }), keys.aes);
    },
    /^(?!.*RSA).*CKA_WRAP_TEMPLATE/,
  ],
  [
    'an unknown curve',
    () => generatePair(CKM.EC_KEY_PAIR_GEN, { [CKA.EC_PARAMS]: Buffer.of(6, 1, 42) }, {}),
    /^CKA_EC_PARAMS is 0x06012a/,
  ],
  [
    'a good curve beside a wrong class',
    () => generatePair(CKM.EC_KEY_PAIR_GEN, P256, { [CKA.CLASS]: CKO.DATA }),
    /^CKA_CLASS is CKO_DATA.*private key/,
  ],
  [
    'a derived key that is locked too early',
    () => {
      const mechanism = { type: CKM.AES_ECB_ENCRYPT_DATA, parameter: WITH_DATA };
      const length = template({ [CKA.VALUE_LEN]: 16 });
      return user.client.derive(user.session, mechanism, keys.aes, [...length, ...LOCKED_EARLY]);
    },
    /^SoftHSM2 refuses CKA_SIGN after CKA_MODIFIABLE=false/,
  ],
  [
    'an unwrapped key that is locked too early',
    async () => {
      const mechanism = { type: CKM.AES_KEY_WRAP };
      const wrapped = await wrap(mechanism.type, keys.aes, keys.aes);
      return user.client.call('C_UnwrapKey', [
        user.session,
        mechanism,
        keys.aes,
        wrapped,
        LOCKED_EARLY,
      ]);
    },
    /^SoftHSM2 refuses CKA_SIGN after CKA_MODIFIABLE=false/,
  ],
  [
    'a changed copy of a locked key',
    async () => {
      const locked = await create({ [CKA.MODIFIABLE]: false });
      return user.client.call('C_CopyObject', [user.session, locked, LOCKED_EARLY.slice(-2)]);
    },
    /^CKA_MODIFIABLE is false on the CKK_AES/,
  ],
  [
    'PSS with a modulus that begins with a zero',
    async () => sign(pss(2, 32), await importPaddedRsa(), 32),
    /^CKA_MODULUS of .* begins with a zero byte/,
  ],
  [
    'the date of a private key',
    async () => {
      const key = await create({ [CKA.PRIVATE]: true, [CKA.END_DATE]: Buffer.from('20300101') });
      return user.client.attribute(user.session, key, CKA.END_DATE);
    },
    /^SoftHSM2 .* cannot read CKA_END_DATE/,
  ],
  ['a GCM tag of 0 bits', () => decrypt(gcm(0), keys.aes, 32), /^the GCM tag has 0 bits/],
  ['a wrong GCM tag', () => decrypt(gcm(96), keys.aes, 32), /tag length or ciphertext is wrong$/],
  ['a key that is sensitive already', () => change(BOTH, BOTH), /^CKA_SENSITIVE/],
  [
    'a key that is not extractable',
    () => change({ [CKA.SENSITIVE]: false }, BOTH),
    /^CKA_EXTRACTABLE/,
  ],
])('the reason for %s', async ([, cause, reason]) => {
  await expect(cause()).rejects.toThrow(/CKR_/);
  const { calls } = await callOperator(fixture.daemon.home, 'Pkcs11Refusals');
  expect(calls.at(-1)?.reason).toMatch(reason);
});
