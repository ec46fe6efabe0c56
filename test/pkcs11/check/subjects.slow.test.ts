// Baselines match findings by their subjects, so a released subject must keep its spelling.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { packageFile } from '../../../src/core/package-file.js';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

type Attributes = Parameters<typeof template>[0];
type Call = () => Promise<unknown>;

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const gcm = (iv: Uint8Array, tagBits = 128): P11Mechanism => ({
  type: CKM.AES_GCM,
  parameter: { kind: 'gcm', iv, ivBits: 8 * iv.length, aad: null, tagBits },
});
const ecdh = (kdf: number): P11Mechanism => ({
  type: CKM.ECDH1_DERIVE,
  parameter: { kind: 'ecdh', kdf, sharedData: null, publicData: Buffer.alloc(65, 4) },
});
const SECRET = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.AES };
const RSA = { [CKA.KEY_TYPE]: CKK.RSA, [CKA.PUBLIC_EXPONENT]: hex('010001') };
const CERTIFICATE = { [CKA.CLASS]: CKO.CERTIFICATE, [CKA.VALUE]: hex('3000') };

function listCreations({ client, session }: UserSession): Call[] {
  const generate = (type: number, given: Attributes) => () =>
    client.generateKey(session, { type }, template(given));
  const aes = (given: Attributes) => generate(CKM.AES_KEY_GEN, { [CKA.VALUE_LEN]: 16, ...given });
  const pair = (type: number, given: Attributes) => () =>
    client.generateKeyPair(session, { type }, { publicKey: template(given), privateKey: [] });
  const create = (given: Attributes) => () => client.create(session, template(given));
  const curves = ['06082a8648ce3d030101', '06052b81040001', `30${'00'.repeat(30)}`].map(hex);
  const modulus = { ...RSA, [CKA.MODULUS]: Buffer.alloc(128, 255) };
  return [
    aes({}),
    aes({ [CKA.VALUE_LEN]: 20 }),
    aes({ [CKA.CLASS]: CKO.PUBLIC_KEY }),
    aes({ [CKA.KEY_TYPE]: CKK.DES3 }),
    aes({ [CKA.SENSITIVE]: false, [CKA.PRIVATE]: false, [CKA.LOCAL]: true }),
    aes({ [CKA.TRUSTED]: true, [CKA.ID]: Buffer.alloc(129), [CKA.MODULUS_BITS]: 1 }),
    aes({ [CKA.LABEL]: 'x'.repeat(128), [CKA.SUBJECT]: hex('3000') }),
    generate(CKM.AES_KEY_GEN, {}),
    generate(CKM.DES3_KEY_GEN, {}),
    generate(CKM.GENERIC_SECRET_KEY_GEN, { [CKA.VALUE_LEN]: 8 }),
    pair(CKM.RSA_PKCS_KEY_PAIR_GEN, { ...RSA, [CKA.MODULUS_BITS]: 1_024 }),
    pair(CKM.RSA_PKCS_KEY_PAIR_GEN, {
      [CKA.MODULUS_BITS]: 2_048,
      [CKA.PUBLIC_EXPONENT]: hex('03'),
    }),
    ...[...curves, CURVES.ed25519.parameters].map((curve) =>
      pair(CKM.EC_KEY_PAIR_GEN, { [CKA.EC_PARAMS]: curve }),
    ),
    pair(CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN, {
      [CKA.CLOUDHSM_PARAMETER_SET]: hex('0900000000000000'),
    }),
    create({ ...SECRET, [CKA.VALUE]: Buffer.alloc(20) }),
    create({ ...SECRET, [CKA.VALUE]: Buffer.alloc(16), [CKA.VALUE_LEN]: 32 }),
    create({ ...SECRET, [CKA.KEY_TYPE]: CKK.SHA256_HMAC, [CKA.VALUE]: Buffer.alloc(32) }),
    create({ ...modulus, [CKA.CLASS]: CKO.PUBLIC_KEY }),
    create({ ...modulus, [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.MODULUS]: Buffer.alloc(96, 255) }),
    create({ [CKA.CLASS]: CKO.DATA }),
    create({ [CKA.CLASS]: CKO.DOMAIN_PARAMETERS }),
    create({ ...CERTIFICATE, [CKA.CERTIFICATE_TYPE]: 1, [CKA.TOKEN]: false }),
    create({ ...CERTIFICATE, [CKA.CERTIFICATE_TYPE]: 0, [CKA.VALUE]: Buffer.alloc(40_000) }),
  ];
}

async function listUses({ client, session }: UserSession): Promise<Call[]> {
  const uses = { [CKA.ENCRYPT]: true, [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
  const key = await client.create(session, aesKey(Buffer.alloc(32, 1), uses));
  const { privateKey } = await client.generateKeyPair(
    session,
    { type: CKM.EC_KEY_PAIR_GEN },
    { publicKey: template({ [CKA.EC_PARAMS]: CURVES.secp384r1.parameters }), privateKey: [] },
  );
  const encrypt = (mechanism: P11Mechanism, bytes = 16): Call => {
    return async () => {
      await client.call('C_EncryptInit', [session, mechanism, key]);
      await client.call('C_Encrypt', [session, Buffer.alloc(bytes), bytes + 16]);
    };
  };
  const derive = (mechanism: P11Mechanism) => () =>
    client.derive(session, mechanism, key, template({ ...SECRET, [CKA.EXTRACTABLE]: false }));
  const inputs = [{ type: 'counter', bits: 8, isLittleEndian: false }] as const;
  const oaep = { kind: 'oaep', hash: CKM.SHA256, mgf: 1, source: 1, label: null } as const;
  return [
    ...[0x210, CKM.SHA256, CKM.AES_KEY_WRAP, CKM.RSA_PKCS].map((type) => encrypt({ type })),
    ...[gcm(Buffer.alloc(12, 1)), gcm(Buffer.alloc(16)), gcm(Buffer.alloc(12), 40)].map((one) =>
      encrypt(one),
    ),
    encrypt({ type: CKM.RSA_PKCS_OAEP, parameter: oaep }),
    encrypt({ type: CKM.AES_CBC, parameter: { kind: 'iv', iv: Buffer.alloc(16) } }, 16_288),
    () => client.wrap(session, { type: CKM.AES_KEY_WRAP }, { wrapping: key, key }),
    derive(ecdh(1)),
    derive(ecdh(6)),
    derive({
      type: CKM.CLOUDHSM_SP800_108_COUNTER_KDF,
      parameter: { kind: 'kdf', prf: CKM.AES_CMAC, inputs },
    }),
    () => client.sign(session, { type: CKM.ECDSA }, privateKey, Buffer.alloc(32)),
    () => client.call('C_SignInit', [session, { type: CKM.ECDSA }, privateKey]),
    () => client.call('C_SignUpdate', [session, Buffer.alloc(32)]),
    () => client.attribute(session, key, CKA.VALUE),
    () => client.call('C_SetAttributeValue', [session, key, template({ [CKA.LABEL]: 'new' })]),
    () => client.copy(session, key, []),
    async () => {
      const [slot = 0] = await client.slots();
      const [readOnly] = await client.call('C_OpenSession', [slot, 4]);
      await client.create(readOnly, aesKey(Buffer.alloc(32, 1), uses));
    },
    () => client.call('C_Login', [session, 0, Buffer.from('admin:password')]),
    () => client.login(session, '1234'),
  ];
}

test('each subject that 0.4.0 gave these calls is still found, with its kind', async () => {
  await using fixture = new ProfileFixture();
  await fixture.start('pkcs11');
  await using user = await fixture.logIn();
  const { home } = fixture.daemon;
  await startCheck(home, { target: 'cloudhsm-fips' });
  for (const call of [...listCreations(user), ...(await listUses(user))]) {
    await call().catch(() => undefined);
  }
  const { findings } = await readCheck(home);
  const found = findings.map(({ outcome, kind, subject }) => `${outcome} ${kind}: ${subject}`);
  const path = packageFile('test/vectors/home-0.4.0/subjects.txt');
  const released = readFileSync(path, 'utf8').trimEnd().split('\n');
  expect(released.filter((line) => !found.includes(line))).toEqual([]);
});
