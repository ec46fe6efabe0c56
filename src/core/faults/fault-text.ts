import type { ApplicationAction } from './application-faults.js';
import { findInjectedState } from './failed-states.js';
import type { FaultAction, FaultRule } from './fault-rules.js';

/** Says what a fault will do, as the rest of a sentence that begins with "It". */
export function describeFault(
  rule: FaultRule<FaultAction | ApplicationAction> & { readonly seen?: number },
): string {
  const { action, when, nth, times, seen } = rule;
  const count = times === 1 ? 'once' : `${times} times`;
  const first = nth === 1 && !seen ? 'the next call' : `call number ${nth}`;
  const start = `${times === 1 ? 'at' : 'from'} ${first}`;
  const moment = when === 'after' ? ', after the work is done' : '';
  const state = findInjectedState(rule.operation, action);
  const effect = state === undefined ? describeAction(action) : `lets its work end as ${state}`;
  return `fires ${count}, ${start}, and ${effect}${moment}`;
}

function describeAction(action: FaultAction | ApplicationAction): string {
  if (action.do === 'delay') return `delays it by ${action.ms} ms`;
  if (action.do === 'error') return `fails it with ${'ckr' in action ? action.ckr : action.code}`;
  return action.do === 'drop' ? 'drops its reply' : 'kills the process';
}

/** Says in a trace what a fault has done to a call, such as "fault 3: delay". */
export const formatInjection = (origin: string, effect: string): string => `${origin}: ${effect}`;

/** Whether the reason for a call's failure already names the origin of its fault. */
export function namesInjection(reason: string | undefined, injection: string): boolean {
  const origin = injection.slice(0, injection.indexOf(':'));
  return reason?.includes(origin) === true;
}
