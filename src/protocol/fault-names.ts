import { HSM_OPERATIONS } from './hsm/frames.js';
import { hasNamedMechanism } from './hsm/signature-frames.js';
import { involvesRsa } from './hsm/vault-frames.js';

/** The name by which `fault add --operation` knows a request. It tells some kinds apart. */
export function nameForFaults(operation: string, fields: unknown): string {
  if (operation === 'reencrypt' && involvesRsa(fields)) return 'reencrypt-any';
  if (operation !== 'sign' && operation !== 'verify') return operation;
  return `${hasNamedMechanism(fields) ? 'key' : 'p11'}-${operation}`;
}

/** Scripts may name `find` and `destroy`, although no daemon has ever sent them. */
export const FAULT_OPERATIONS: readonly string[] = [
  ...Object.keys(HSM_OPERATIONS).filter((name) => name !== 'sign' && name !== 'verify'),
  ...'key-sign key-verify p11-sign p11-verify reencrypt-any find destroy'.split(' '),
];
