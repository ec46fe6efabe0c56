import { KeyspanError } from '../core/errors.js';
import type { FaultRule } from '../core/fault-rules.js';
import { CKR } from '../core/pkcs11.js';
import { LIMITS } from '../core/limits.js';
import { SchemaError, int, object, oneOf, text, validate, type Schema } from './schema.js';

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

const ACTIONS: Readonly<Record<string, Schema<FaultRule['action']>>> = {
  delay,
  error,
  drop,
  crash,
};

const action: Schema<FaultRule['action']> = (value) => {
  const name = (value as { do?: unknown } | null)?.do;
  const schema =
    typeof name === 'string' && Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
  if (!schema) throw new SchemaError(`must be one of ${Object.keys(ACTIONS).join(', ')}`);
  return schema(value);
};

/** The schema of a fault rule. */
export const faultRule: Schema<FaultRule> = object({
  operation: text({ max: 64 }),
  when: oneOf('before', 'after'),
  nth: int({ min: 1 }),
  times: int({ min: 1 }),
  action,
});

/** @throws KeyspanError ValidationException that says what is wrong */
export function readFaultRule(rule: unknown): FaultRule {
  const toError = (reason: string): Error =>
    new KeyspanError('ValidationException', `Invalid fault rule: ${reason}.`);
  return validate(faultRule, rule, toError);
}
