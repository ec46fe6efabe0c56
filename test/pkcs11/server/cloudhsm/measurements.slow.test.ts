// Repeats what a public probe measured on real clusters (docs/reference/cloudhsm-rules.md), in both
// modes.
// @module-tag long
import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CURVES, type Curve } from '../../../../src/core/cryptography/curves.js';
import { CKA, CKF, CKK, CKM, CKO, CKR, ckrName } from '../../../../src/core/pkcs11.js';
import { CKF_MECHANISM } from '../../../../src/protocol/p11/mechanism-table.js';
import type { P11Mechanism } from '../../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../../src/protocol/p11/wire.js';
import { KeyStoreScene, KMS_PASSWORD } from '../../../support/kms/key-store-scene.js';
import { P11Client } from '../../../support/pkcs11/p11-client.js';
import { refusal } from '../../../support/pkcs11/p11-connection.js';
import { aesKey, template } from '../../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../../support/pkcs11/p11-profile.js';
import { readCheck, startCheck } from '../../../support/daemon/records.js';

type Attributes = Parameters<typeof template>[0];
type Scenario = (user: UserSession) => Promise<unknown>;
type Code = keyof typeof CKR;

const fixture = new ProfileFixture();
let scene: KeyStoreScene;
const users = {} as Record<'cloudhsm' | 'cloudhsm-fips', UserSession>;
beforeAll(async () => {
  // a cluster created through the CloudHSM API is in FIPS mode by default
  [scene] = await Promise.all([
    KeyStoreScene.open({ pkcs11Profile: 'cloudhsm' }),
    fixture.start('cloudhsm'),
  ]);
  users.cloudhsm = await fixture.logIn();
  const client = await P11Client.connect(scene.account.daemon.home.pkcs11Socket, {
    offer: P11_DIALECT,
  });
  const session = await client.open((await client.slots())[0] ?? 0);
  await client.login(session, `kmsuser:${KMS_PASSWORD}`);
  users['cloudhsm-fips'] = { client, session, [Symbol.asyncDispose]: () => client.close() };
});
afterAll(async () => {
  for (const one of [...Object.values(users), fixture, scene]) await one[Symbol.asyncDispose]();
});

const EXPONENT = { [CKA.PUBLIC_EXPONENT]: Buffer.of(1, 0, 1) };
const BRAINPOOL = Buffer.from('06092b2403030208010107', 'hex');

const generate =
  (type: number, length?: number, rest: Attributes = {}) =>
  (user: UserSession) =>
    user.client.generateKey(
      user.session,
      { type },
      template({ ...(length && { [CKA.VALUE_LEN]: length }), ...rest }),
    );

const generatePair = (type: number, open: Attributes, secret: Attributes) => (user: UserSession) =>
  user.client.generateKeyPair(
    user.session,
    { type },
    { publicKey: template(open), privateKey: template(secret) },
  );

const rsa = (bits: number) =>
  generatePair(
    CKM.RSA_PKCS_KEY_PAIR_GEN,
    { [CKA.MODULUS_BITS]: bits, ...EXPONENT, [CKA.ENCRYPT]: true, [CKA.WRAP]: true },
    { [CKA.DECRYPT]: true, [CKA.SIGN]: true },
  );

const ec = (parameters: Uint8Array) =>
  generatePair(
    CKM.EC_KEY_PAIR_GEN,
    { [CKA.EC_PARAMS]: parameters },
    { [CKA.SIGN]: true, [CKA.DERIVE]: true },
  );

const create =
  (of: number, rest: Attributes): Scenario =>
  ({ client, session }) =>
    client.create(session, template({ [CKA.CLASS]: of, ...rest }));

const importRsa = (of: number, bits: number, rest: Attributes = {}): Scenario =>
  create(of, {
    [CKA.KEY_TYPE]: CKK.RSA,
    [CKA.MODULUS]: Buffer.alloc(bits / 8, 0xff),
    ...EXPONENT,
    ...rest,
  });

const ecdsa =
  (curve: Curve, type: number, bytes: number, pieces = {}): Scenario =>
  async (user) => {
    const { privateKey } = await ec(CURVES[curve].parameters)(user);
    await user.client.sign(user.session, { type }, privateKey, randomBytes(bytes), pieces);
  };

const rsaPairs = new Map<UserSession, ReturnType<ReturnType<typeof rsa>>>();
const withRsa =
  (
    use: (user: UserSession, pair: { publicKey: number; privateKey: number }) => Promise<unknown>,
  ): Scenario =>
  async (user) => {
    const pair = rsaPairs.get(user) ?? rsa(2_048)(user);
    rsaPairs.set(user, pair);
    await use(user, await pair);
  };

const encryptRsa = (mechanism: P11Mechanism): Scenario =>
  withRsa(({ client, session }, { publicKey }) =>
    client.encrypt(session, mechanism, publicKey, Buffer.of(1)),
  );

const decryptPkcs1 = withRsa(async ({ client, session }, { publicKey, privateKey }) => {
  const modulus = (await client.attribute(session, publicKey, CKA.MODULUS)) as Uint8Array;
  const key = { kty: 'RSA', n: Buffer.from(modulus).toString('base64url'), e: 'AQAB' };
  const encrypted = publicEncrypt(
    { key: createPublicKey({ key, format: 'jwk' }), padding: 1 },
    Buffer.of(1),
  );
  await client.decrypt(session, { type: CKM.RSA_PKCS }, privateKey, encrypted);
});

const oaep = (hash: number, mgf: number): P11Mechanism => ({
  type: CKM.RSA_PKCS_OAEP,
  parameter: { kind: 'oaep', hash, mgf, source: 0, label: null },
});

const wrapWithAes =
  (type: number): Scenario =>
  async ({ client, session }) => {
    const key = await client.create(session, aesKey(randomBytes(32), { [CKA.WRAP]: true }));
    await client.wrap(
      session,
      { type },
      { wrapping: key, key: await client.create(session, aesKey(randomBytes(32))) },
    );
  };

const ecdh =
  (kdf: number, rest: Attributes): Scenario =>
  async (user) => {
    const { client, session } = user;
    const { publicKey, privateKey } = await ec(CURVES.secp256r1.parameters)(user);
    const point = (await client.attribute(session, publicKey, CKA.EC_POINT)) as Uint8Array;
    const parameter = {
      kind: 'ecdh',
      kdf,
      sharedData: null,
      publicData: point.subarray(2),
    } as const;
    const secret = {
      [CKA.CLASS]: CKO.SECRET_KEY,
      [CKA.KEY_TYPE]: CKK.GENERIC_SECRET,
      [CKA.VALUE_LEN]: 32,
    };
    await client.derive(
      session,
      { type: CKM.ECDH1_DERIVE, parameter },
      privateKey,
      template({ ...secret, ...rest }),
    );
  };

const inReadOnlySession: Scenario = async (user) => {
  const session = await user.client.open((await user.client.slots())[0] ?? 0, CKF.SERIAL_SESSION);
  await generate(CKM.AES_KEY_GEN, 32)({ ...user, session });
};

const INVALID = 'ATTRIBUTE_VALUE_INVALID';
const FAILED = 'FUNCTION_FAILED';

/** The code in FIPS mode is given only if it differs. */
const LINES: readonly (readonly [title: string, run: Scenario, code: Code, inFips?: Code])[] = [
  ['AES of 8 bytes', generate(CKM.AES_KEY_GEN, 8), INVALID],
  ['AES of 24 bytes', generate(CKM.AES_KEY_GEN, 24), 'OK'],
  ['3DES', generate(CKM.DES3_KEY_GEN), 'OK', FAILED],
  ['a secret of 1 byte', generate(CKM.GENERIC_SECRET_KEY_GEN, 1), 'OK', FAILED],
  ['a secret of 16 bytes', generate(CKM.GENERIC_SECRET_KEY_GEN, 16), 'OK'],
  ['a secret of 1,024 bytes', generate(CKM.GENERIC_SECRET_KEY_GEN, 1_024), INVALID],
  ['RSA-1024', rsa(1_024), INVALID],
  ['RSA-6144', rsa(6_144), INVALID],
  ['brainpool', ec(BRAINPOOL), INVALID],
  ['secp256k1', ec(CURVES.secp256k1.parameters), 'OK'],
  ['Ed25519', ec(Buffer.from('06032b6570', 'hex')), 'OK', INVALID],
  ['importing a public RSA-1024 key', importRsa(CKO.PUBLIC_KEY, 1_024), INVALID],
  [
    'importing a private RSA-6144 key',
    importRsa(CKO.PRIVATE_KEY, 6_144, { [CKA.PRIVATE_EXPONENT]: Buffer.of(3) }),
    FAILED,
  ],
  [
    'importing a brainpool key',
    create(CKO.PRIVATE_KEY, {
      [CKA.KEY_TYPE]: CKK.EC,
      [CKA.EC_PARAMS]: BRAINPOOL,
      [CKA.VALUE]: Buffer.of(1),
    }),
    INVALID,
  ],
  ['CKK_EC_EDWARDS', create(CKO.PUBLIC_KEY, { [CKA.KEY_TYPE]: CKK.EC_EDWARDS }), INVALID],
  [
    'CKK_SHA256_HMAC',
    create(CKO.SECRET_KEY, { [CKA.KEY_TYPE]: CKK.SHA256_HMAC, [CKA.VALUE]: randomBytes(32) }),
    INVALID,
  ],
  ['a data object', create(CKO.DATA, { [CKA.VALUE]: Buffer.of(1) }), 'TEMPLATE_INCOMPLETE'],
  [
    'a private certificate',
    create(CKO.CERTIFICATE, { [CKA.SUBJECT]: Buffer.of(1), [CKA.PRIVATE]: true }),
    INVALID,
  ],
  ['a read-only session', inReadOnlySession, 'SESSION_READ_ONLY'],
  ['ECDSA with SHA-1', ecdsa('secp256r1', CKM.ECDSA_SHA1, 9), 'OK', FAILED],
  [
    'ECDSA with SHA-224, in parts',
    ecdsa('secp256r1', CKM.ECDSA_SHA224, 9, { pieceBytes: 5 }),
    'OK',
    FAILED,
  ],
  ['ECDSA with SHA-256', ecdsa('secp256r1', CKM.ECDSA_SHA256, 9), 'OK'],
  ['P-384 with a hash of 32 bytes', ecdsa('secp384r1', CKM.ECDSA, 32), 'OK', FAILED],
  ['P-521 with a hash of 64 bytes', ecdsa('secp521r1', CKM.ECDSA, 64), 'OK'],
  [
    'PKCS #1 v1.5 signing',
    withRsa(({ client, session }, { privateKey }) =>
      client.sign(session, { type: CKM.RSA_PKCS }, privateKey, Buffer.of(1)),
    ),
    'OK',
  ],
  ['PKCS #1 v1.5 encryption', encryptRsa({ type: CKM.RSA_PKCS }), 'OK', FAILED],
  ['PKCS #1 v1.5 decryption', decryptPkcs1, 'OK', 'ENCRYPTED_DATA_INVALID'],
  ['OAEP with SHA-256', encryptRsa(oaep(CKM.SHA256, 2)), 'OK'],
  ['OAEP with two hashes', encryptRsa(oaep(CKM.SHA256, 1)), 'MECHANISM_PARAM_INVALID'],
  ['CKM_AES_KEY_WRAP', wrapWithAes(CKM.AES_KEY_WRAP), 'MECHANISM_INVALID'],
  ['CKM_AES_KEY_WRAP_PAD', wrapWithAes(CKM.AES_KEY_WRAP_PAD), 'MECHANISM_INVALID'],
  ["CloudHSM's own key wrap", wrapWithAes(CKM.CLOUDHSM_AES_KEY_WRAP_NO_PAD), 'OK'],
  ['ECDH with a KDF', ecdh(0x8000_0006, { [CKA.EXTRACTABLE]: false }), 'OK'],
  ['ECDH with a standard KDF', ecdh(6, {}), 'MECHANISM_PARAM_INVALID'],
  ['a sealed raw ECDH secret', ecdh(1, { [CKA.EXTRACTABLE]: false }), INVALID],
];

const { HW, SIGN, VERIFY, DERIVE, GENERATE, GENERATE_KEY_PAIR, WRAP, UNWRAP } = CKF_MECHANISM;

describe.for(['cloudhsm', 'cloudhsm-fips'] as const)('%s', (target) => {
  test.for(LINES)('%s', async ([, scenario, code, inFips = code]) => {
    const expected = target === 'cloudhsm' ? code : inFips;
    expect(ckrName(await refusal(scenario(users[target])))).toBe(ckrName(CKR[expected]));
    // the check finds the same on a cluster that is not in FIPS mode
    const { home } = fixture.daemon;
    await startCheck(home, { target });
    await refusal(scenario(users.cloudhsm));
    const { findings } = await readCheck(home);
    expect(findings.length > 0).toBe(expected !== 'OK');
  });

  test.for([
    [CKM.SHA256, 0, 0, 0],
    [CKM.SHA_1_HMAC, 1, 64, HW | SIGN],
    [CKM.AES_CMAC, 16, 32, HW | SIGN | VERIFY | DERIVE],
    [CKM.AES_KEY_WRAP, 16, 32, HW | WRAP | UNWRAP],
    [CKM.DES3_KEY_GEN, 24, 24, HW | GENERATE],
    [CKM.GENERIC_SECRET_KEY_GEN, 1, 800, HW | GENERATE],
    [CKM.EC_KEY_PAIR_GEN, 256, 521, HW | GENERATE_KEY_PAIR],
    [CKM.ECDSA_SHA1, 224, 521, HW | SIGN | VERIFY],
    [CKM.CLOUDHSM_EDDSA, 255, 255, HW | SIGN | VERIFY],
    [CKM.CLOUDHSM_EXT_MU_ML_DSA, 1_312, 2_592, HW | SIGN | VERIFY],
  ] as const)('the sizes and flags of mechanism %i', async ([type, ...info]) => {
    const { client } = users[target];
    const [slot = 0] = await client.slots();
    expect(await client.call('C_GetMechanismInfo', [slot, type])).toEqual(info);
  });
});

test('an Ed25519 key is of the type CKK_EC, and its point is a SubjectPublicKeyInfo', async () => {
  const { client, session } = users.cloudhsm;
  const { publicKey } = await ec(CURVES.ed25519.parameters)(users.cloudhsm);
  expect(await client.attribute(session, publicKey, CKA.KEY_TYPE)).toBe(CKK.EC);
  const key = Buffer.from((await client.attribute(session, publicKey, CKA.EC_POINT)) as Uint8Array);
  expect(createPublicKey({ key, format: 'der', type: 'spki' }).asymmetricKeyType).toBe('ed25519');
});
