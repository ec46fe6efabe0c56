import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { FaultRule, FaultRules } from '../../core/faults/fault-rules.js';
import { CKR } from '../../core/pkcs11.js';
import { CkrFailure, tokenError } from '../token/ckr.js';

/**
 * Injects a fault, if a rule matches this operation.
 * @throws KeyspanError as if the token had returned the rule's CKR_ code
 */
export async function injectFault(
  faults: FaultRules,
  operation: string,
  when: FaultRule['when'],
): Promise<void> {
  const action = faults.take(operation, when);
  switch (action?.do) {
    case 'delay':
      return await pause(action.ms);
    case 'error':
      throw tokenError(new CkrFailure(parseCkrName(action.ckr), operation), operation);
    case 'drop':
      return await new Promise<never>(() => undefined);
    case 'crash':
      process.kill(process.pid, 'SIGKILL');
  }
}

function parseCkrName(name: string): number {
  const number = (CKR as Readonly<Record<string, number>>)[name.replace(/^CKR_/, '')];
  if (number === undefined) throw new KeyspanError('HsmBadFrame', `unknown return value ${name}`);
  return number;
}
