import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import type { Finding } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { adviseOnMechanism, fitAdvice } from '../../../src/pkcs11/check/advice.js';
import { RULES } from '../../../src/protocol/rules/cloudhsm-rules.js';
import { nameMechanism } from '../../../src/protocol/p11/names.js';
import { P11Error } from '../../support/pkcs11/p11-connection.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const softhsm = new ProfileFixture();
const cloudhsm = new ProfileFixture();
beforeAll(() => Promise.all([softhsm.start('softhsm'), cloudhsm.start('cloudhsm')]));
afterAll(() => Promise.all([softhsm, cloudhsm].map((one) => one[Symbol.asyncDispose]())));

type Scenario = (user: UserSession) => Promise<unknown>;
type Attributes = Parameters<typeof template>[0];

async function findWith(
  scenario: Scenario,
  { on = softhsm, target = 'cloudhsm' } = {},
): Promise<readonly Finding[]> {
  const { home } = on.daemon;
  await using user = await on.logIn();
  await startCheck(home, { target });
  await scenario(user);
  return (await readCheck(home)).findings;
}

const generate =
  (type: number, attributes: Attributes): Scenario =>
  ({ client, session }) =>
    client.generateKey(session, { type }, template(attributes));

const generatePair =
  (type: number, attributes: Attributes): Scenario =>
  ({ client, session }) =>
    client.generateKeyPair(
      session,
      { type },
      { publicKey: template(attributes), privateKey: template({}) },
    );

const rsa = (bits: number, exponent = '010001'): Scenario =>
  generatePair(CKM.RSA_PKCS_KEY_PAIR_GEN, {
    [CKA.MODULUS_BITS]: bits,
    [CKA.PUBLIC_EXPONENT]: Buffer.from(exponent, 'hex'),
  });

const ec = (parameters: Uint8Array, type: number = CKM.EC_KEY_PAIR_GEN): Scenario =>
  generatePair(type, { [CKA.EC_PARAMS]: parameters });

const aes = (attributes: Attributes): Scenario =>
  generate(CKM.AES_KEY_GEN, { [CKA.VALUE_LEN]: 32, ...attributes });

const withKey =
  (use: (user: UserSession, key: number) => Promise<unknown>, attributes?: Attributes): Scenario =>
  async (user) => {
    const uses = attributes ?? { [CKA.ENCRYPT]: true };
    await use(user, await user.client.create(user.session, aesKey(randomBytes(32), uses)));
  };

const encrypt = (mechanism: P11Mechanism, bytes = 16, attributes?: Attributes): Scenario =>
  withKey(async ({ client, session }, key) => {
    await client.call('C_EncryptInit', [session, mechanism, key]);
    await client.call('C_Encrypt', [session, Buffer.alloc(bytes), bytes + 16]);
  }, attributes);

const gcm = (iv: Uint8Array, tagBits = 128): P11Mechanism => ({
  type: CKM.AES_GCM,
  parameter: { kind: 'gcm', iv, ivBits: 8 * iv.length, aad: null, tagBits },
});
const CBC: P11Mechanism = { type: CKM.AES_CBC, parameter: { kind: 'iv', iv: Buffer.alloc(16) } };

const digest =
  (type: number): Scenario =>
  ({ client, session }) =>
    client.call('C_DigestInit', [session, { type }]);

const importRsa =
  (modulusLength: number): Scenario =>
  ({ client, session }) => {
    const { n = '' } = generateKeyPairSync('rsa', { modulusLength }).publicKey.export({
      format: 'jwk',
    });
    const attributes = {
      [CKA.CLASS]: CKO.PUBLIC_KEY,
      [CKA.KEY_TYPE]: CKK.RSA,
      [CKA.MODULUS]: Buffer.from(n, 'base64url'),
      [CKA.PUBLIC_EXPONENT]: Buffer.from('010001', 'hex'),
    };
    return client.create(session, template(attributes));
  };

const relabel = ({ client, session }: UserSession, object: number): Promise<unknown> =>
  client.call('C_SetAttributeValue', [session, object, template({ [CKA.LABEL]: Buffer.of(1) })]);

const relabelCertificate: Scenario = async (user) => {
  const attributes = {
    [CKA.CLASS]: CKO.CERTIFICATE,
    [CKA.CERTIFICATE_TYPE]: 0,
    [CKA.SUBJECT]: Buffer.from('3000', 'hex'),
    [CKA.VALUE]: new X509Certificate(readFileSync(cloudhsm.daemon.home.customerCa)).raw,
  };
  await relabel(user, await user.client.create(user.session, template(attributes)));
};

/** Each scenario works with SoftHSM2. The subject is that of its refusal, if there is one. */
const SCENARIOS: readonly (readonly [title: string, run: Scenario, subject?: string])[] = [
  ['AES-256', aes({})],
  ['DES', generate(0x120, {}), 'CKM_DES_KEY_GEN'],
  ['3DES', generate(CKM.DES3_KEY_GEN, {})],
  ['a long secret', generate(0x350, { [CKA.VALUE_LEN]: 801 }), 'CKA_VALUE_LEN is 801'],
  ['the longest secret', generate(0x350, { [CKA.VALUE_LEN]: 800 })],
  ['RSA-1024', rsa(1_024), 'CKA_MODULUS_BITS is 1024'],
  ['RSA-2048', rsa(2_048)],
  ['exponent 3', rsa(2_048, '03'), 'CKA_PUBLIC_EXPONENT must be odd, from 65537 to 2^32 - 1'],
  ['importing RSA-1024', importRsa(1_024), 'CKA_MODULUS has 1024 bits'],
  ['importing RSA-2048', importRsa(2_048)],
  ['P-256', ec(CURVES.secp256r1.parameters)],
  ['P-192', ec(Buffer.from('06082a8648ce3d030101', 'hex')), 'CKA_EC_PARAMS is secp192r1'],
  ['Ed25519', ec(CURVES.ed25519.parameters, 0x1055), 'CKM_EC_EDWARDS_KEY_PAIR_GEN'],
  ['a sensitive key', aes({ [CKA.SENSITIVE]: true })],
  ['a readable key', aes({ [CKA.SENSITIVE]: false }), 'CKA_SENSITIVE=false on a secret key'],
  ['a key that is not private', aes({ [CKA.PRIVATE]: false }), 'CKA_PRIVATE=false on a secret key'],
  [
    'a data object',
    ({ client, session }) => client.create(session, template({ [CKA.CLASS]: CKO.DATA })),
    'a data object',
  ],
  [
    'a start date',
    aes({ [CKA.START_DATE]: '20260101' }),
    'CKA_START_DATE in C_GenerateKey for an AES key',
  ],
  [
    'signing by default',
    withKey(({ client, session }, key) =>
      client.sign(session, { type: CKM.AES_CMAC }, key, Buffer.of(1)),
    ),
    'using a key that was created without CKA_SIGN=true',
  ],
  ['relabelling a key', withKey(relabel), 'C_SetAttributeValue'],
  ['a long id', aes({ [CKA.ID]: Buffer.alloc(129) }), 'CKA_ID on a secret key'],
  ['SHA-256', digest(CKM.SHA256)],
  ['MD5', digest(0x210), 'CKM_MD5'],
  ['a GCM IV', encrypt(gcm(Buffer.alloc(12, 1))), 'an AES-GCM IV chosen by the application'],
  ['a zero GCM IV', encrypt(gcm(Buffer.alloc(12)))],
  ['a long zero IV', encrypt(gcm(Buffer.alloc(16))), 'an all-zero AES-GCM IV of 16 bytes'],
  ['a GCM tag of 40 bits', encrypt(gcm(Buffer.alloc(12), 40)), 'the parameter of CKM_AES_GCM'],
  ['the most data', encrypt(CBC, 16_272)],
  ['too much data', encrypt(CBC, 16_288), 'more than 16272 bytes with CKM_AES_CBC'],
  ['a default use', encrypt(CBC, 16, {}), 'using a key that was created without CKA_ENCRYPT=true'],
  ['copying', withKey(({ client, session }, key) => client.copy(session, key, [])), 'C_CopyObject'],
];

test.for(SCENARIOS)('the check and the profile agree on %s', async ([, scenario, subject]) => {
  const refusals = (await findWith(scenario)).filter(({ outcome }) => outcome === 'refused');
  expect(refusals.map((one) => one.subject)).toEqual(subject ? [subject] : []);
  await using user = await cloudhsm.logIn();
  const outcome = await scenario(user).catch((error: unknown) => error);
  expect(outcome instanceof P11Error).toBe(subject !== undefined);
});

test('a certificate needs certificate storage, but may be relabelled', async () => {
  expect(await findWith(relabelCertificate)).toMatchObject([{ rule: 'certificate-storage' }]);
  await using user = await cloudhsm.logIn();
  await relabelCertificate(user);
});

test('a finding appears once, with its count and first call', async () => {
  const findings = await findWith(async (user) => {
    for (const label of ['first', 'second']) await aes({ [CKA.LABEL]: label })(user);
  });
  const firstCall = { function: 'C_GenerateKey', arguments: { template: { CKA_LABEL: 'first' } } };
  const subject = 'CKA_EXTRACTABLE left out on a secret key';
  expect(findings).toMatchObject([{ subject, outcome: 'different', count: 2, firstCall }]);
});

test('the label, the PIN and token initialization are findings, without the PIN', async () => {
  const findings = await findWith(async ({ client, session }) => {
    await client.logout(session);
    await client.login(session, softhsm.pin);
    const free = (await client.slots()).at(-1) ?? 0;
    await client.call('C_InitToken', [free, Buffer.from(softhsm.pin), 'more']);
  });
  expect(findings.map(({ subject }) => subject)).toEqual([
    'the token label "test"',
    'the format of the PIN',
    'C_InitToken',
  ]);
  expect(JSON.stringify(findings)).not.toContain(softhsm.pin);
});

test('a call that SoftHSM2 refuses too is no finding', async () => {
  const failing = aes({ [CKA.VALUE_LEN]: 20 });
  expect(await findWith((user) => failing(user).catch(() => undefined))).toEqual([]);
});

const ED25519 = Buffer.from('06032b6570', 'hex');
const EDWARDS = ec(ED25519, CKM.EC_EDWARDS_KEY_PAIR_GEN);
const signingPair =
  (curve: Uint8Array): Scenario =>
  ({ client, session }) =>
    client.generateKeyPair(
      session,
      { type: CKM.EC_KEY_PAIR_GEN },
      {
        publicKey: template({ [CKA.EC_PARAMS]: curve }),
        privateKey: template({ [CKA.SIGN]: true, [CKA.EXTRACTABLE]: false }),
      },
    );

test.for([
  ['12 zero bytes', 'cloudhsm', encrypt(gcm(randomBytes(12))), encrypt(gcm(Buffer.alloc(12)))],
  ['with CKM_EC_KEY_PAIR_GEN', 'cloudhsm', EDWARDS, signingPair(ED25519)],
  ['with P-256', 'cloudhsm-fips', EDWARDS, signingPair(Buffer.from('06082a8648ce3d030107', 'hex'))],
])('the advice "%s" leads to a clean check for %s', async ([words, target, before, after]) => {
  const { advice } = (await findWith(before, { target })).find((one) => one.advice.includes(words));
  const on = advice.includes('--cloudhsm') ? cloudhsm : softhsm;
  expect(await findWith(after, { on, target })).toEqual([]);
});

test('all advice names mechanisms of CloudHSM, and says if SoftHSM2 lacks them', async () => {
  const [ofSoftHsm, ofCloudHsm] = await Promise.all(
    [softhsm, cloudhsm].map(async (fixture) => {
      await using user = await fixture.logIn();
      const [[slot]] = await user.client.call('C_GetSlotList', [1, 10]);
      const [types] = await user.client.call('C_GetMechanismList', [slot, 1_000]);
      return types.map(nameMechanism);
    }),
  );
  const breaches = [
    ...Object.keys(RULES).map((rule) => ({ rule })),
    ...ofSoftHsm.map((name) => ({ rule: 'mechanism', ...adviseOnMechanism(name) })),
  ];
  for (const breach of breaches) {
    const { advice } = {
      ...RULES[breach.rule],
      ...fitAdvice(breach, { isSoftHsm: true, isFips: true, hasClient: true }),
    };
    const named = advice.match(/CKM_\w+/g) ?? [];
    expect(ofCloudHsm, advice).toEqual(expect.arrayContaining(named));
    expect(advice).not.toMatch(/EDDSA|Ed25519|DES3|CKM_RSA_PKCS\b/);
    const isPortable = named.every((name) => ofSoftHsm.includes(name));
    expect(isPortable || advice.includes('--cloudhsm'), advice).toBe(true);
  }
});
