import { KeyspanError, type ErrorCode } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import {
  escapePolicyText,
  type DenialExplanation,
  type PolicyFix,
} from '../../../protocol/aws/policy-explanation.js';
import { isServiceLinked } from '../../principal.js';
import { describePermission } from './denied-permission.js';
import {
  describeDenies,
  describeGaps,
  findPolicyHolder,
  getResourcePolicyName,
  RESOURCE,
  withoutValues,
  withValues,
  type Wording,
} from './denial-reasons.js';
import { evaluate, type AccessRequest, type Policies, type PolicyType } from '../evaluate.js';
import { findIntendedCondition, findUnmetConditions } from './intended-conditions.js';
import { selectByAlias } from '../key-aliases.js';
import { cachedPolicy, type PolicyDocument } from '../policy-document.js';

/** One permission that a request needs, with the policies that decide it. */
export interface Authorization {
  readonly request: AccessRequest;
  readonly policies: Policies;
  /** what a statement must name instead of a resource whose id is new with each request */
  readonly resourcePattern?: string | undefined;
  /** what the reason for a denial begins with */
  readonly preface?: string;
  /** why the resource policy cannot be changed, if it cannot */
  readonly unchangeable?: string | undefined;
  /** says why a grant that restricts this access does not allow it, if the caller has one */
  readonly describeNearestGrant?: (() => string | undefined) | undefined;
}

/** An access denial. Its explanation goes to the audit log, and never to the caller. */
export class DeniedError extends KeyspanError {
  readonly denial: DenialExplanation;

  /** @param denial for a denial that no policy can change: the reason, by default the message */
  constructor(code: ErrorCode, message: string, denial: DenialExplanation | string = message) {
    super(code, message);
    this.denial = typeof denial === 'string' ? hopeless(denial) : denial;
  }
}

const shorten = (reason: string): string => reason.slice(0, LIMITS.audit_text_max_chars);

const hopeless = (reason: string): DenialExplanation => ({ reason: shorten(reason), fixes: [] });

/**
 * Explains why policies deny a request, and finds the smallest statements that would allow it.
 * Pure.
 * @param checks the permissions that the request needs; those that are allowed are skipped
 */
export function explainDenial(checks: readonly Authorization[]): DenialExplanation {
  const denied = checks.find(({ request, policies }) => !evaluate(request, policies).allowed);
  const hasArn = denied !== undefined && denied.resourcePattern === undefined;
  const permission = hasArn && describePermission(denied.request, denied.policies);
  const whole = { ...explainWith(checks, withValues), ...(permission && { permission }) };
  const { reason } = explainWith(checks, withoutValues);
  return reason === whole.reason ? whole : { ...whole, reasonWithoutValues: reason };
}

/** Puts a sentence before the reason for a denial. */
export function addPreface(preface: string, denial: DenialExplanation): DenialExplanation {
  const { reason, reasonWithoutValues } = denial;
  return {
    ...denial,
    reason: shorten(`${preface} ${reason}`),
    ...(reasonWithoutValues && {
      reasonWithoutValues: shorten(`${preface} ${reasonWithoutValues}`),
    }),
  };
}

function explainWith(checks: readonly Authorization[], wording: Wording): DenialExplanation {
  const reasons: string[] = [];
  const fixes: PolicyFix[] = [];
  for (const check of checks) {
    const { request, policies, unchangeable } = check;
    const gaps = findGaps(request, policies);
    if (!gaps) return hopeless(describeDenies(request, policies, wording));
    if (gaps.length === 0) continue;
    const lacking = describeGaps(request, policies, gaps, wording);
    const reason = check.preface ? `${check.preface} ${lacking}` : lacking;
    const places = findPlaces(check, gaps);
    if (!places) return hopeless(`${reason} ${SERVICE_LINKED}`);
    if (unchangeable && places.includes(RESOURCE)) return hopeless(`${reason} ${unchangeable}`);
    // a grant can stand in only for these two types of policies
    const couldBeGranted = gaps.includes(RESOURCE) || gaps.includes('identity-based policy');
    const grant = couldBeGranted ? check.describeNearestGrant?.() : undefined;
    if (grant !== undefined) {
      return { ...hopeless(`${reason} ${grant}`), failsOnCondition: true, failsOnGrant: true };
    }
    const unmet = findUnmetConditions(request, policies, gaps);
    if (unmet) return { ...hopeless(reason), ...unmet };
    reasons.push(reason);
    fixes.push(...places.map((policy) => buildFix(check, policy)));
  }
  return { reason: shorten(reasons.join(' ')), fixes: mergeActions(fixes) };
}

const SERVICE_LINKED = 'Nobody can change the policies of a service-linked role.';

/**
 * Only a resource policy of its own account can give a service-linked role a permission.
 * @returns undefined if no policy that can be changed fills the gaps
 */
function findPlaces({ request, policies }: Authorization, gaps: PolicyType[]) {
  if (!isServiceLinked(findPolicyHolder(request, policies))) return gaps;
  return policies.resource?.account === request.principal.account
    ? ([RESOURCE] as PolicyType[])
    : undefined;
}

function namePrincipal(request: AccessRequest, policies: Policies) {
  const holder = findPolicyHolder(request, policies);
  return request.principal.type === 'Service' ? { Service: holder } : { AWS: holder };
}

/**
 * Finds the types of policies that lack an Allow. It fills each gap that `evaluate` reports and
 * asks again, so the advice cannot disagree with the real decision.
 * @returns undefined if a Deny applies
 */
function findGaps(request: AccessRequest, given: Policies): PolicyType[] | undefined {
  const gaps: PolicyType[] = [];
  for (let policies = given; ;) {
    const decision = evaluate(request, policies);
    if (decision.allowed) return gaps;
    const gap = decision.policy;
    if (decision.kind === 'explicit-deny' || gaps.includes(gap)) return undefined;
    gaps.push(gap);
    policies = fillGap(request, policies, gap);
  }
}

export function allowEverything(kind: 'key' | 'identity', Principal?: object): PolicyDocument {
  const Statement = { Effect: 'Allow', Principal, Action: '*', Resource: '*' };
  return cachedPolicy(JSON.stringify({ Version: '2012-10-17', Statement }), kind);
}

function fillGap(request: AccessRequest, policies: Policies, gap: PolicyType): Policies {
  switch (gap) {
    case RESOURCE: {
      const document = allowEverything('key', namePrincipal(request, policies));
      return { ...policies, resource: policies.resource && { ...policies.resource, document } };
    }
    case 'identity-based policy':
      return { ...policies, identity: [allowEverything('identity')] };
    case 'permissions boundary':
      return { ...policies, boundary: allowEverything('identity') };
    case 'session policy':
      return { ...policies, session: [allowEverything('identity')] };
  }
}

function buildFix(check: Authorization, policy: PolicyType): PolicyFix {
  const { request, policies } = check;
  const holder = findPolicyHolder(request, policies);
  const Action = request.action;
  const Resource = check.resourcePattern ?? escapeResource(request.resource);
  const Condition = findIntendedCondition(request, policies, policy);
  const kept = Condition && { Condition };
  if (policy !== RESOURCE) {
    const where = locateOwnPolicy(check, policy, holder);
    const byAlias = check.resourcePattern ? undefined : selectByAlias(request, Condition);
    return { policy, where, statement: { Effect: 'Allow', Action, Resource, ...kept, ...byAlias } };
  }
  const name = getResourcePolicyName(request);
  const owner = name === 'bucket policy' ? request.resource.split('/')[0] : request.resource;
  const statement = {
    Effect: 'Allow',
    Principal: namePrincipal(request, policies),
    Action,
    // a key policy calls its key `*`, and a trust policy has no Resource
    ...(name !== 'trust policy' && { Resource: name === 'key policy' ? '*' : Resource }),
    ...kept,
  } as const;
  return { policy, where: `the ${name} of ${owner}`, statement };
}

function locateOwnPolicy(check: Authorization, policy: PolicyType, holder: string): string {
  if (policy === 'permissions boundary') return `the permissions boundary of ${holder}`;
  if (policy === 'session policy') return `the session policy, when you next assume ${holder}`;
  const isUnknown = check.policies.names === undefined;
  return `an identity policy of ${holder}${isUnknown ? ' (create it in IAM first)' : ''}`;
}

/** Keeps wildcards and variables in a resource's name from matching other resources. */
const escapeResource = (resource: string): string =>
  resource.startsWith('arn:') ? escapePolicyText(resource) : '*';

/** Joins statements for the same policy that differ only in their action. */
function mergeActions(fixes: readonly PolicyFix[]): PolicyFix[] {
  const merged = new Map<string, PolicyFix>();
  for (const fix of fixes) {
    const id = JSON.stringify([fix.where, fix.statement.Resource, fix.statement.Condition]);
    const before = merged.get(id)?.statement.Action ?? [];
    const actions = [...new Set([before, fix.statement.Action].flat())];
    const Action = actions.length > 1 ? actions : fix.statement.Action;
    merged.set(id, { ...fix, statement: { ...fix.statement, Action } });
  }
  return [...merged.values()];
}
