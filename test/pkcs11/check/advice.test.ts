import { expect, test } from 'vitest';
import { CKK, CKM } from '../../../src/core/pkcs11.js';
import {
  adviseOnCall,
  adviseOnMechanism,
  adviseOnUse,
  fitAdvice,
} from '../../../src/pkcs11/check/advice.js';
import { checkMechanism } from '../../../src/pkcs11/check/mechanism-rules.js';
import { adviseOnKeyType } from '../../../src/pkcs11/server/cloudhsm/key-advice.js';
import { MECHANISMS } from '../../../src/protocol/p11/mechanism-table.js';
import { nameMechanism } from '../../../src/protocol/p11/names.js';
import { RULES, RuleSet, type Detail } from '../../../src/protocol/rules/cloudhsm-rules.js';

const rules = new RuleSet({ client: 'pkcs11', isFips: false });
const check = (mechanism: object, use: string) =>
  checkMechanism({ ...mechanism, use, rules, profile: 'softhsm' } as never).breaches;
const iv = (bytes: number) => ({ kind: 'iv', iv: Buffer.alloc(bytes, 1) });

test.for([
  ['CKM_DSA_SHA384', 'CKM_ECDSA'],
  ['CKM_SHA3_256_HMAC', 'CKM_SHA256_HMAC'],
  ['CKM_SHA3_256_RSA_PKCS_PSS', 'CKM_SHA256_RSA_PKCS_PSS'],
  ['CKM_HASH_ML_DSA_SHA384', 'CKM_CLOUDHSM_ML_DSA'],
])('the replacement for %s can sign too', ([name, replacement]) => {
  expect(adviseOnMechanism(name).advice).toContain(replacement);
});

test("advice on ECDH names the configure tool of the program's own language", () => {
  const run = { isFips: false, isSoftHsm: false, hasClient: false };
  const advise = (isJava: boolean) => fitAdvice({ rule: 'ecdh-without-kdf' }, { ...run, isJava });
  expect(advise(true).advice).toContain('configure-jce --enable-ecdh-without-kdf');
  expect(advise(false).advice).toContain('configure-pkcs11 --enable-ecdh-without-kdf');
});

test.for([
  ['Pass no parameter', 'DIGEST', { type: CKM.SHA_1, parameter: iv(8) }, { parameter: undefined }],
  ['an IV of 16 bytes', 'ENCRYPT', { type: CKM.AES_CBC, parameter: iv(8) }, { parameter: iv(16) }],
  [
    'Use CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD',
    'WRAP',
    { type: CKM.AES_ECB },
    { type: CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD },
  ],
] as const)('following "%s" ends the finding', ([words, use, mechanism, change]) => {
  expect(check(mechanism, use)).toMatchObject([{ advice: expect.stringContaining(words) }]);
  expect(check({ ...mechanism, ...change }, use)).toEqual([]);
});

function listAdvice(): Detail[] {
  const uses = ['ENCRYPT', 'WRAP', 'DERIVE'] as const;
  return [
    ...Object.values(RULES),
    ...Object.values(CKM).map((type) => adviseOnMechanism(nameMechanism(type))),
    ...[...MECHANISMS.values()].flatMap((info) => uses.map((use) => adviseOnUse(info, use))),
    ...(['C_EncapsulateKey', 'C_WrapKeyAuthenticated', 'C_SetPIN'] as const).map(adviseOnCall),
  ];
}

test("advice gives the number of each of AWS's mechanisms", () => {
  const all = [
    ...listAdvice(),
    ...check({ type: CKM.AES_KEY_WRAP }, 'WRAP'),
    adviseOnKeyType('private-key', CKK.ML_DSA),
  ];
  const named = all.flatMap(({ advice = '' }) => [
    ...advice.matchAll(/CKM_(CLOUDHSM_\w+)(?: \((\w+)\))?/g),
  ]);
  expect(named.length).toBeGreaterThan(10);
  for (const [text, name, number] of named) {
    expect(Number(number), text).toBe(CKM[name as keyof typeof CKM]);
  }
});

test('advice declares everything that its words require', () => {
  for (const { advice = '', adviceNeeds = [] } of listAdvice()) {
    const expected = [
      /CK[MD]_CLOUDHSM_|12 zero bytes|Ed25519/.test(advice) && 'cloudhsm-feature',
      advice.includes('configure-pkcs11') && 'configure-tool',
      advice.includes('Ed25519') && 'ed25519',
    ];
    expect(adviceNeeds, advice).toEqual(expected.filter(Boolean));
  }
});

test.for([
  ['the option --cloudhsm', { rule: 'gcm-iv' }, { isSoftHsm: true }],
  ['the option --cloudhsm', { rule: 'certificate-storage' }, { hasClient: false }],
  ['P-256', { rule: 'mechanism', ...adviseOnMechanism('CKM_EDDSA') }, { isFips: true }],
] as const)('advice mentions "%s" only in a run that needs it', ([words, breach, change]) => {
  const run = { isFips: false, isSoftHsm: false, hasClient: true, isJava: false };
  expect(fitAdvice(breach, run)).toEqual(breach);
  expect(fitAdvice(breach, { ...run, ...change }).advice).toContain(words);
});
