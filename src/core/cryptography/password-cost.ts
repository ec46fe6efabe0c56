import { KeyspanError } from '../errors.js';
import { readVariable, type Environment } from '../processes/environment.js';

const VARIABLE = 'KEYSPAN_PASSWORD_COST';

/**
 * The base-2 logarithm of scrypt's N (RFC 7914). The default is the maximum, which takes 16 MiB and
 * 40 ms.
 */
export const PASSWORD_COST = { min: 1, max: 14 } as const;

/**
 * The cost with which HSMs hash new passwords.
 * @throws KeyspanError KeyspanConfig
 */
export function readPasswordCost(env?: Environment): number {
  const { min, max } = PASSWORD_COST;
  const given = readVariable(VARIABLE, env) ?? String(max);
  const cost = Number(given);
  if (/^\d+$/.test(given) && cost >= min && cost <= max) return cost;
  const message = `${VARIABLE} must be a whole number from ${min} to ${max}`;
  throw new KeyspanError('KeyspanConfig', message);
}
