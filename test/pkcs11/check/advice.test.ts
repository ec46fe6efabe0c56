import { expect, test } from 'vitest';
import { CKM } from '../../../src/core/pkcs11.js';
import { adviseOnMechanism, fitAdvice } from '../../../src/pkcs11/check/advice.js';
import { checkMechanism } from '../../../src/pkcs11/check/mechanism-rules.js';
import { RuleSet } from '../../../src/rule-books/cloudhsm-rules.js';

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
