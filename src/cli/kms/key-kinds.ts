import { KeyspanError } from '../../core/errors.js';
import type { KeySpec, KeyUsage } from '../../protocol/aws/kms-fields.js';

/** The short names of KMS's key usages, and the spec that each gets by default. */
export const USAGES = {
  encrypt: { usage: 'ENCRYPT_DECRYPT', spec: 'SYMMETRIC_DEFAULT' },
  sign: { usage: 'SIGN_VERIFY', spec: 'ECC_NIST_P256' },
  mac: { usage: 'GENERATE_VERIFY_MAC', spec: 'HMAC_256' },
  agree: { usage: 'KEY_AGREEMENT', spec: 'ECC_NIST_P256' },
  encapsulate: { usage: 'ENCAPSULATE_DECAPSULATE', spec: 'ML_KEM_768' },
} as const satisfies Record<string, { usage: KeyUsage; spec: KeySpec }>;

export type UsageName = keyof typeof USAGES;

/** The short name of a KMS key usage. */
export const formatUsage = (usage: string): string =>
  Object.entries(USAGES).find(([, one]) => one.usage === usage)?.[0] ?? usage;

export const isImportable = (spec: string): boolean => /^(?:SYMMETRIC|HMAC|RSA|ECC)_/.test(spec);

const USUAL_USAGES: readonly (readonly [RegExp, UsageName])[] = [
  [/^SYMMETRIC/, 'encrypt'],
  [/^(?:ECC|ML_DSA)/, 'sign'],
  [/^HMAC/, 'mac'],
  [/^ML_KEM/, 'encapsulate'],
];

/**
 * Completes the spec and usage of a new key from whichever is given.
 * @throws KeyspanError KeyspanUsage if the spec has two common usages, because a key's usage can
 * never be changed
 */
export function chooseKeyKind(given: { readonly spec?: KeySpec; readonly usage?: UsageName }): {
  KeySpec: KeySpec;
  KeyUsage: KeyUsage;
} {
  const { spec = USAGES[given.usage ?? 'encrypt'].spec } = given;
  const name = given.usage ?? USUAL_USAGES.find(([pattern]) => pattern.test(spec))?.[1];
  if (name) return { KeySpec: spec, KeyUsage: USAGES[name].usage };
  throw new KeyspanError('KeyspanUsage', `${spec} needs --usage sign or --usage encrypt.`);
}
