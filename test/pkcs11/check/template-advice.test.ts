import { expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import { checkCreation } from '../../../src/pkcs11/check/template-rules.js';
import { MECHANISMS } from '../../../src/protocol/p11/mechanism-table.js';
import { describeBreach, RuleSet } from '../../../src/protocol/rules/cloudhsm-rules.js';

type Attributes = { readonly [Name in keyof typeof CKA]?: unknown };

const rules = new RuleSet({ client: 'pkcs11', isFips: false });

const toTemplate = (attributes: Attributes) =>
  Object.entries(attributes).map(([name, value]) => ({
    type: CKA[name as keyof typeof CKA],
    value,
  }));

const create = (attributes: Attributes) => ({
  call: 'C_CreateObject',
  args: [1, toTemplate(attributes)],
});
const unwrap = (attributes: Attributes) => ({
  call: 'C_UnwrapKey',
  args: [1, { type: CKM.RSA_PKCS_OAEP }, 2, Buffer.of(), toTemplate(attributes)],
  info: MECHANISMS.get(CKM.RSA_PKCS_OAEP),
});
const generate = (type: number, ...templates: Attributes[]) => ({
  call: templates.length === 1 ? 'C_GenerateKey' : 'C_GenerateKeyPair',
  args: [1, { type }, ...templates.map(toTemplate)],
  info: MECHANISMS.get(type),
});
const generateAes = (attributes: Attributes) =>
  generate(CKM.AES_KEY_GEN, { VALUE_LEN: 32, ...attributes });
const generateRsa = (bits: number, exponent: Buffer) =>
  generate(CKM.RSA_PKCS_KEY_PAIR_GEN, { MODULUS_BITS: bits, PUBLIC_EXPONENT: exponent }, {});
const GENERIC_SECRET = {
  CLASS: CKO.SECRET_KEY,
  KEY_TYPE: CKK.GENERIC_SECRET,
  VALUE: Buffer.alloc(32),
};
const certificate = { CLASS: CKO.CERTIFICATE, SUBJECT: Buffer.of(1), CERTIFICATE_TYPE: 0 };

test.for([
  ['Use the public exponent 65537', generateRsa(2048, Buffer.of(3))],
  ['Store only X.509', create({ ...certificate, CERTIFICATE_TYPE: 1 })],
  ['Keep this object outside', create({ ...certificate, VALUE: Buffer.alloc(40_000) })],
  ['Keep this object outside', create({ CLASS: 6 })],
  [
    'Use CKP_CLOUDHSM_ML_DSA_44',
    generate(CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN, { PARAMETER_SET: 9 }, {}),
  ],
  ['Use a shorter CKA_ID', generateAes({ ID: Buffer.alloc(129) })],
  ['let an admin set it', generateAes({ TRUSTED: true })],
  ['Set CKA_KEY_TYPE to CKK_AES', generateAes({ KEY_TYPE: CKK.DES3 })],
  ['Use an RSA key of 2048', generateRsa(1024, Buffer.of(1, 0, 1))],
  ['Use an AES key of 16', generateAes({ VALUE_LEN: 20 })],
  ['Use a secret of 16', generate(CKM.GENERIC_SECRET_KEY_GEN, { VALUE_LEN: 900 })],
  ['for an HMAC key', create({ CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.SHA256_HMAC })],
  ['name the curve', create({ CLASS: CKO.PUBLIC_KEY, KEY_TYPE: CKK.EC_EDWARDS })],
  ['Generate the key pair in the HSM', create({ CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.ML_DSA })],
  ['of the type CKK_AES', create({ CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.DES })],
  ['set CKA_KEY_TYPE to CKK_AES', create({ ...GENERIC_SECRET, DECRYPT: true })],
  ['Import a public key', unwrap({ CLASS: CKO.PUBLIC_KEY, KEY_TYPE: CKK.RSA })],
  ['of the type CKK_EC or CKK_RSA', unwrap({ CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.DSA })],
] as const)('a refused template gets the advice "%s"', ([words, call]) => {
  const { breaches } = checkCreation({ ...call, rules, hasSameDefaults: true } as never);
  const advice = breaches.map((breach) => describeBreach(breach).advice);
  expect(advice).toContainEqual(expect.stringContaining(words));
});

test.for(['ENCRYPT', 'DECRYPT', 'WRAP', 'UNWRAP', 'SIGN', 'VERIFY', 'DERIVE'])(
  'a template with CKA_%s is never said to have no use',
  (use) => {
    const listRules = (call: object): string[] =>
      checkCreation({ ...call, rules, hasSameDefaults: false } as never).breaches.map(
        ({ rule }) => rule,
      );
    expect(listRules(create({ ...GENERIC_SECRET, [use]: true }))).not.toContain('default-no-use');
    expect(listRules(create(GENERIC_SECRET))).toContain('default-no-use');
  },
);
