import { KeyspanError } from '../../core/errors.js';
import type { FaultRule, ListedFault } from '../../core/fault-rules.js';
import type { Principal } from '../../iam/principal.js';
import { faultRule } from '../../protocol/fault.js';
import { SchemaError, object, text } from '../../protocol/schema.js';

/** Fault injection (needs `up --faults`). */
export interface FaultControl {
  /** @param target an HSM id, `next` (the next HSM to start) or `daemon` */
  add(target: string, rule: FaultRule): Promise<number>;
  list(): Promise<readonly (ListedFault & { readonly hsm: string })[]>;
  clear(): Promise<void>;
}

const addRequest = object({ Hsm: text({ max: 64 }), Rule: faultRule });
const ACTIONS: ReadonlySet<string> = new Set(['AddFault', 'ListFaults', 'ClearFaults']);

export const isFaultAction = (action: string): boolean => ACTIONS.has(action);

/**
 * @throws KeyspanError UnsupportedOperationException without `--faults`, AccessDeniedException for
 * principals other than an account root, ValidationException
 */
export async function performFault(
  control: FaultControl | undefined,
  principal: Principal,
  request: { readonly action: string; readonly params: unknown },
): Promise<Readonly<Record<string, unknown>>> {
  if (!control) {
    const message = 'Fault injection needs `keyspan up --faults`.';
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  if (principal.type !== 'Account') {
    throw new KeyspanError('AccessDeniedException', 'Only the account root can inject faults.');
  }
  if (request.action === 'ListFaults') return { Faults: await control.list() };
  if (request.action === 'AddFault') return await addFault(control, request.params);
  await control.clear();
  return {};
}

async function addFault(control: FaultControl, params: unknown): Promise<{ Id: number }> {
  try {
    const { Hsm, Rule } = addRequest(params);
    return { Id: await control.add(Hsm, Rule) };
  } catch (error) {
    const isSchemaError = error instanceof SchemaError;
    const isUsage = error instanceof KeyspanError && error.code === 'KeyspanUsage';
    if (isSchemaError || isUsage) throw new KeyspanError('ValidationException', error.message);
    throw error;
  }
}
