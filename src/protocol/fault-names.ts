import { KeyspanError } from '../core/errors.js';
import { findSimilarName } from '../core/text/similar-name.js';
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

/** @throws KeyspanError KeyspanUsage, which lists all names only for `help` */
export function requireHsmOperation(name: string): void {
  if (name === '*' || FAULT_OPERATIONS.includes(name)) return;
  if (name === 'help') {
    const message = `--operation takes one of: ${FAULT_OPERATIONS.join(', ')}`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const similar = findSimilarName(name, FAULT_OPERATIONS);
  const guess = similar === undefined ? '' : ` Did you mean ${similar}?`;
  const message = `${name} is not an operation of an HSM.${guess} --operation help lists them all.`;
  throw new KeyspanError('KeyspanUsage', message);
}
