// The numbers behind the rules `key-count` and `certificate-count`.
import { LIMITS } from '../../core/limits.js';

type CountedClass = 'secret-key' | 'public-key' | 'private-key' | 'certificate';

export interface Quota {
  readonly rule: 'key-count' | 'certificate-count';
  /** what it counts, for messages */
  readonly name: string;
  readonly classes: readonly CountedClass[];
  readonly max: number;
}

const ASYMMETRIC = ['public-key', 'private-key'] as const;
const KEYS = { rule: 'key-count', name: 'keys', classes: ['secret-key', ...ASYMMETRIC] } as const;
const CERTIFICATES = {
  rule: 'certificate-count',
  name: 'certificates',
  classes: ['certificate'],
} as const;

const HSM1_QUOTAS: readonly Quota[] = [
  { ...KEYS, max: LIMITS.hsm1_keys_max },
  { ...CERTIFICATES, max: 0 },
];

export const HSM2_QUOTAS: readonly Quota[] = [
  { ...KEYS, max: LIMITS.hsm_keys_max },
  { ...KEYS, name: 'asymmetric keys', classes: ASYMMETRIC, max: LIMITS.hsm_asymmetric_keys_max },
  { ...CERTIFICATES, max: LIMITS.hsm_certificates_max },
];

export const listQuotas = (hsmType: string): readonly Quota[] =>
  hsmType === 'hsm1.medium' ? HSM1_QUOTAS : HSM2_QUOTAS;

/**
 * Finds a quota that new objects exceed. A quota that does not count them is no obstacle.
 * @param count counts the objects of a class, including the new ones
 */
export const findExceededQuota = (
  quotas: readonly Quota[],
  added: readonly string[],
  count: (of: CountedClass) => number,
): Quota | undefined =>
  quotas.find(
    ({ classes, max }) =>
      classes.some((of) => added.includes(of)) &&
      classes.reduce((sum, of) => sum + count(of), 0) > max,
  );
