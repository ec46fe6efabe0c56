import { APPLICATION, isPkcs11Call, type ApplicationRule } from './application-faults.js';
import { KeyspanError } from '../errors.js';
import { LIMITS } from '../limits.js';
import type { FaultAction, FaultRule } from './fault-rules.js';

/** Where a fault strikes, and which of the four actions it takes. */
export interface FaultSettings {
  /**
   * the id or zone letter of the target HSM. Use `next` for the next HSM that starts, or `daemon`
   * for the daemon itself
   */
  readonly hsm?: string;
  /** the HSM operation that triggers the fault, such as `encrypt`. The default is any operation */
  readonly operation?: string;
  /** the PKCS #11 function that triggers the fault, such as `C_Sign` */
  readonly call?: string;
  /** the AWS action that triggers the fault, such as `kms:Decrypt` */
  readonly action?: string;
  readonly when: 'before' | 'after';
  readonly nth: number;
  readonly times: number;
  /** milliseconds, or a duration such as `2s` or `500ms` */
  readonly delay?: number | string;
  /** the error to return: an AWS error code if `action` is set, and otherwise a `CKR_…` code */
  readonly error?: string;
  readonly drop?: boolean;
  readonly crash?: boolean;
}

function parseDelay(delay: number | string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|s)?$/.exec(String(delay)) ?? [];
  const ms = unit === 's' ? Math.round(Number(count) * 1_000) : Number(count);
  const max = LIMITS.fault_delay_max_ms;
  if (Number.isInteger(ms) && ms >= 1 && ms <= max) return ms;
  return refuse(`--delay must be 1 to ${max} milliseconds, or a duration such as 2s.`);
}

/**
 * Converts the options to a fault action. Exactly one of the four must be given.
 * @throws KeyspanError KeyspanUsage
 */
function parseFaultAction({ delay, error, drop, crash }: FaultSettings): FaultAction {
  const actions: FaultAction[] = [];
  if (delay !== undefined) actions.push({ do: 'delay', ms: parseDelay(delay) });
  if (error !== undefined) actions.push({ do: 'error', ckr: error });
  if (drop) actions.push({ do: 'drop' });
  if (crash) actions.push({ do: 'crash' });
  const [action] = actions;
  if (action && actions.length === 1) return action;
  return refuse('Give exactly one of --delay, --error, --drop and --crash.');
}

export function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}

/**
 * Converts the options to a rule and its place.
 * @param resolve finds the id of an HSM
 * @throws KeyspanError KeyspanUsage
 */
export async function buildFault(
  settings: FaultSettings,
  resolve: (name: string) => Promise<string>,
): Promise<{ hsm: string; rule: FaultRule | ApplicationRule }> {
  const { hsm, call, action, operation = '*', when, nth, times } = settings;
  if ([hsm, call, action].filter((target) => target !== undefined).length !== 1) {
    refuse('Give exactly one of --call, --action and --hsm.');
  }
  const rule = { operation, when, nth, times, action: parseFaultAction(settings) };
  if (hsm === undefined) return { hsm: APPLICATION, rule: toApplicationRule(rule, settings) };
  return { hsm: hsm === 'next' || hsm === 'daemon' ? hsm : await resolve(hsm), rule };
}

function toApplicationRule(rule: FaultRule, settings: FaultSettings): ApplicationRule {
  const { call, action: given = '' } = settings;
  const operation = call ?? given;
  if (isPkcs11Call(operation) !== (call !== undefined)) {
    refuse('--call takes a function such as C_Sign, and --action an action such as kms:Decrypt.');
  }
  if (settings.operation !== undefined) refuse('--operation needs --hsm.');
  const { action } = rule;
  if (action.do === 'crash') refuse('--crash needs --hsm.');
  return {
    ...rule,
    operation,
    action: 'ckr' in action ? { do: 'error', code: action.ckr } : action,
  };
}
