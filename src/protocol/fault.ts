import type { ApplicationAction, ApplicationRule } from '../core/faults/application-faults.js';
import { KeyspanError } from '../core/errors.js';
import type { FaultAction, FaultRule } from '../core/faults/fault-rules.js';
import { CKR } from '../core/pkcs11.js';
import { LIMITS } from '../core/limits.js';
import {
  SchemaError,
  flag,
  int,
  object,
  oneOf,
  optional,
  text,
  validate,
  type Schema,
} from './schema.js';

const delay = object({ do: oneOf('delay'), ms: int({ min: 1, max: LIMITS.fault_delay_max_ms }) });
const name = text({ max: 64 });
/**
 * A valid PKCS #11 return value. Without this check, an unknown name would be noticed only when the
 * fault fires.
 */
const ckr: Schema<string> = (value) => {
  const known = name(value);
  if (known.startsWith('CKR_') && Object.hasOwn(CKR, known.slice(4))) return known;
  throw new SchemaError('must be a PKCS #11 return value');
};
const error = object({ do: oneOf('error'), ckr });
const drop = object({ do: oneOf('drop') });
const crash = object({ do: oneOf('crash') });

/** The schema of a rule with one of these actions. */
function ruleWith<Action>(
  actions: Readonly<Record<string, Schema<Action>>>,
): Schema<FaultRule<Action>> {
  const action: Schema<Action> = (value) => {
    const kind = (value as { do?: unknown } | null)?.do;
    const isKnown = typeof kind === 'string' && Object.hasOwn(actions, kind);
    const schema = isKnown ? actions[kind] : undefined;
    if (!schema) throw new SchemaError(`must be one of ${Object.keys(actions).join(', ')}`);
    return schema(value);
  };
  const count = int({ min: 1 });
  const when = oneOf('before', 'after');
  const ofTest = { test: optional(count), isOptional: optional(flag) };
  return object({ operation: name, when, nth: count, times: count, action, ...ofTest });
}

/** The schema of a fault in an HSM or in the daemon. */
export const faultRule = ruleWith<FaultAction>({ delay, error, drop, crash });

/** The schema of a fault that an application sees. The daemon checks the names in it. */
export const applicationRule = ruleWith<ApplicationAction>({
  delay,
  error: object({ do: oneOf('error'), code: name }),
  drop,
});

const toError = (reason: string): Error =>
  new KeyspanError('ValidationException', `Invalid fault rule: ${reason}.`);

/** @throws KeyspanError ValidationException that says what is wrong */
export const readFaultRule = (rule: unknown): FaultRule => validate(faultRule, rule, toError);

/** @throws KeyspanError ValidationException that says what is wrong */
export const readApplicationRule = (rule: unknown): ApplicationRule =>
  validate(applicationRule, rule, toError);
