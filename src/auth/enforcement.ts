// Decides what happens to a request that breaks one of AWS's rules.
import type { Call } from '../core/call.js';
import { LIMITS } from '../core/limits.js';
import {
  AWS_RULES,
  explainBreach,
  type AwsBreach,
  type AwsRuleId,
} from '../protocol/rules/aws-rules.js';
import type { Principal } from './principal.js';

/** What the rules need of a request. Its audit event takes the violations from `call`. */
export interface RuledRequest {
  readonly caller: { readonly principal: Principal };
  readonly call: Pick<Call, 'breaches' | 'refusedBreach'>;
  /** a seed loads even if it breaks an enforced rule */
  readonly isSeeded?: boolean;
}

export interface EnforcementSettings {
  /** true enforces all rules, and false none. Unset enforces those that have no doubt */
  readonly enforce?: boolean | undefined;
  readonly checkPrincipals?: boolean | undefined;
}

/** A service that applies the rules. Without settings, it enforces the default ones. */
export interface Enforcer {
  readonly enforcement?: EnforcementSettings;
}

/** @param doubt given if one request leaves more doubt than its rule */
export function isEnforced(
  enforcer: Enforcer | undefined,
  rule: AwsRuleId,
  doubt = AWS_RULES[rule].doubt,
): boolean {
  const { kind, outcome } = AWS_RULES[rule];
  const settings = enforcer?.enforcement;
  if (outcome !== undefined) return false;
  if (kind === 'principal' && settings?.checkPrincipals) return true;
  return settings?.enforce ?? doubt === undefined;
}

const shorten = (subject: string): string => subject.slice(0, LIMITS.aws_check_subject_max_chars);

/** Records a breach once, even if the request is retried. */
export function noteBreach(call: RuledRequest['call'], breach: AwsBreach): void {
  const breaches = (call.breaches ??= []);
  const subject = shorten(breach.subject);
  if (breaches.some((one) => one.subject === subject)) return;
  const outcome = breach.outcome ?? AWS_RULES[breach.rule].outcome;
  breaches.push({ ...breach, subject, isUncertain: outcome !== undefined });
}

/** Records why a request is about to be refused, because its program may swallow the error. */
export function noteRefusal(call: RuledRequest['call'], breach: AwsBreach): void {
  const shortened = { ...breach, subject: shorten(breach.subject) };
  call.refusedBreach = { breach: shortened, reason: explainBreach(shortened) };
}

/**
 * Records a violation, and refuses the request if the rule is enforced.
 * @param refuse creates AWS's error, given a reason for the audit record
 */
export function applyRule(
  enforcer: Enforcer | undefined,
  { call, isSeeded }: RuledRequest,
  breach: AwsBreach,
  refuse: (reason: string) => Error,
): void {
  if (isSeeded || !isEnforced(enforcer, breach.rule)) return noteBreach(call, breach);
  noteRefusal(call, breach);
  throw refuse(explainBreach(breach));
}
