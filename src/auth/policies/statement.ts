import type { Condition } from './condition.js';
import { resolve, type ConditionContext, type PolicyString } from './policy-variables.js';
import { toCanonicalId, type Principal } from '../principal.js';
import { matchesPattern } from './wildcard.js';

/** A parsed statement of a policy. */
export interface Statement {
  readonly sid: string | undefined;
  readonly effect: 'Allow' | 'Deny';
  /** absent in identity policies */
  readonly principals: PrincipalMatch | undefined;
  /** patterns in lower case, because actions are case-insensitive */
  readonly actions: PatternMatch;
  readonly resources: PatternMatch;
  readonly conditions: readonly Condition[];
}

/** The values of an element such as Action. */
export interface PatternMatch {
  /** as written */
  readonly texts: readonly string[];
  /** true for NotAction and NotResource */
  readonly negated: boolean;
  /** whether `*` is one of the values */
  readonly everything: boolean;
  /** values without wildcards and variables */
  readonly exact: ReadonlySet<string>;
  /** the other values */
  readonly patterns: readonly PolicyString[];
  /** whether some values depend on the request */
  readonly hasVariables: boolean;
}

export interface PrincipalMatch {
  /** as written, with their type */
  readonly texts: readonly string[];
  /** whether the principal is `*` */
  readonly everyone: boolean;
  /** users, roles and sessions by ARN */
  readonly arns: ReadonlySet<string>;
  /** `arns` without the paths of roles */
  readonly pathless: ReadonlySet<string>;
  /** accounts, by the ARN of their root */
  readonly roots: ReadonlySet<string>;
  readonly services?: ReadonlySet<string> | undefined;
  /** accounts, by their canonical user id in S3 */
  readonly canonicalIds?: ReadonlySet<string> | undefined;
  /** true for NotPrincipal */
  readonly negated: boolean;
}

/** The caller: a principal, the ARNs that name it, and whether it has a permissions boundary. */
export interface PolicySubject {
  readonly principal: Principal;
  /** whether IAM knows the principal; if not, role ARNs in `names` have no path */
  readonly isKnown: boolean;
  readonly names: readonly string[];
  readonly isBounded: boolean;
}

/**
 * How a statement's principals match the caller.
 * `none`: not at all.
 * `account`: through its account, so the caller's own policies decide.
 * `named`: through its role.
 * `direct`: as everyone, or by the ARN of the user, session or root itself.
 */
export type PrincipalMatchLevel = 'none' | 'account' | 'named' | 'direct';

export const MATCH_LEVELS: readonly PrincipalMatchLevel[] = ['none', 'account', 'named', 'direct'];

/** Statements without principals match every caller directly. */
export function matchLevel(statement: Statement, subject: PolicySubject): PrincipalMatchLevel {
  const { principals } = statement;
  if (!principals) return 'direct';
  const { principal } = subject;
  if (principal.type === 'Service') {
    const isNamed =
      principals.everyone || principal.names.some((name) => principals.services?.has(name));
    return isNamed === principals.negated ? 'none' : 'direct';
  }
  if (principals.negated) return isExcepted(principals, subject) ? 'none' : 'named';
  if (principal.type === 'Account' && namesAccount(principals, principal)) return 'direct';
  if (principals.arns.has(principal.arn)) return principal.type === 'Role' ? 'named' : 'direct';
  if (principals.everyone) return 'direct';
  const arns = comparable(principals, subject);
  for (const name of subject.names) if (arns.has(name)) return 'named';
  return namesAccount(principals, principal) ? 'account' : 'none';
}

const namesAccount = ({ roots, canonicalIds }: PrincipalMatch, principal: Principal): boolean =>
  roots.has(principal.root) || canonicalIds?.has(toCanonicalId(principal.account)) === true;

const comparable = (
  { arns, pathless }: PrincipalMatch,
  { isKnown }: PolicySubject,
): ReadonlySet<string> => (isKnown ? arns : pathless);

/**
 * Whether NotPrincipal excludes the caller from the statement. AWS requires the account, the role
 * and the session to be listed, and never excludes callers with a permissions boundary.
 */
function isExcepted(principals: PrincipalMatch, subject: PolicySubject): boolean {
  const { principal, names, isBounded } = subject;
  if (principals.everyone) return true;
  if (isBounded || !namesAccount(principals, principal)) return false;
  if (principal.type === 'Account') return true;
  const arns = comparable(principals, subject);
  return names.every((name) => arns.has(name));
}

/**
 * Whether a value matches an element or, for a `Not` element, does not match it. A pattern whose
 * variable has no value matches no resource, so in NotResource it excludes nothing (IAM user guide,
 * "Policy variables with no value").
 */
export function matchesElement(
  match: PatternMatch,
  text: string,
  context: () => ConditionContext,
): boolean {
  if (match.everything || match.exact.has(text)) return !match.negated;
  for (const template of match.patterns) {
    const pattern = template.fixed ?? resolve(template, context());
    if (pattern && matchesPattern(pattern, text)) return !match.negated;
  }
  return match.negated;
}

/**
 * Key policies, bucket policies, other resource policies and the trust policies of roles name
 * principals. Identity policies, permissions boundaries and session policies do not.
 */
export type PolicyKind = 'key' | 'bucket' | 'resource' | 'identity' | 'trust';
