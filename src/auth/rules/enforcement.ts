// Decides what happens to a request that breaks one of AWS's rules.
import type { Call } from '../../core/call.js';
import { LIMITS } from '../../core/limits.js';
import { AWS_RULE_KINDS, type AwsRuleKind } from '../../protocol/rules/aws-rule.js';
import { AWS_RULES, type AwsBreach, type AwsRuleId } from '../../protocol/rules/aws-rules.js';
import type { Identities } from '../policies/identities.js';
import type { Principal } from '../principal.js';

/** What the rules need of a request. Its audit record takes the breaches from `call`. */
export interface RuledRequest {
  readonly caller: { readonly principal: Principal };
  readonly call: Pick<Call, 'breaches'>;
  /** a seed loads even if it breaks an enforced rule */
  readonly isSeeded?: boolean;
}

export interface EnforcementSettings {
  readonly enforce?: boolean | undefined;
  readonly checkPrincipals?: boolean | undefined;
}

export function listEnforcedKinds(settings: EnforcementSettings): readonly AwsRuleKind[] {
  if (settings.enforce) return AWS_RULE_KINDS;
  return settings.checkPrincipals ? ['principal'] : [];
}

export function isEnforced(identities: Identities | undefined, rule: AwsRuleId): boolean {
  const { kind, outcome } = AWS_RULES[rule];
  return outcome === undefined && identities?.enforced?.includes(kind) === true;
}

/** Records a breach once, even if the request is retried. */
export function noteBreach(call: RuledRequest['call'], breach: AwsBreach): void {
  const breaches = (call.breaches ??= []);
  const subject = breach.subject.slice(0, LIMITS.aws_check_subject_max_chars);
  if (breaches.some((one) => one.subject === subject)) return;
  const outcome = breach.outcome ?? AWS_RULES[breach.rule].outcome;
  breaches.push({ ...breach, subject, isUncertain: outcome !== undefined });
}

/**
 * Refuses the request if the rule is enforced. Otherwise it records the breach and returns.
 * @param refuse creates AWS's error, given a reason for the audit record
 */
export function applyRule(
  identities: Identities | undefined,
  { call, isSeeded }: RuledRequest,
  breach: AwsBreach,
  refuse: (reason: string) => Error,
): void {
  const { rule, subject, advice = AWS_RULES[rule].advice } = breach;
  if (!isSeeded && isEnforced(identities, rule)) throw refuse(`${subject} [${rule}]. ${advice}`);
  noteBreach(call, breach);
}
