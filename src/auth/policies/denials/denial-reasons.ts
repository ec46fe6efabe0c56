// Says in plain words why policies deny a request.
import type {
  ExplainedPart,
  ExplainedStatement,
} from '../../../protocol/aws/policy-explanation.js';
import { describeUnknownKey } from '../condition-keys.js';
import type { AccessRequest, Policies, PolicyType } from '../evaluate.js';
import { explain } from '../explain.js';
import { namesAlias } from '../key-aliases.js';

export const RESOURCE = 'resource-based policy';

const RESOURCE_POLICIES: Readonly<Record<string, string>> = {
  kms: 'key policy',
  s3: 'bucket policy',
  sts: 'trust policy',
};
/** the most statements that a reason names */
const STATEMENTS_MAX = 3;
const HAS_ALIAS = "has an alias's ARN in Resource, which gives no access to the alias's key.";

export const getResourcePolicyName = ({ action }: AccessRequest): string =>
  RESOURCE_POLICIES[action.slice(0, action.indexOf(':'))] ?? 'resource policy';

/** The ARN that policies should name: for a session, its role. */
export function findPolicyHolder({ principal }: AccessRequest, { names }: Policies): string {
  if (principal.type !== 'AssumedRole') return principal.arn;
  const all = [...(names ?? []), ...principal.names];
  return all.find((name) => name.includes(':role/')) ?? principal.arn;
}

/** Names the statements that explicitly deny a request. */
export function describeDenies(
  request: AccessRequest,
  policies: Policies,
  describeCondition: Wording,
): string {
  const denies = listStatements(request, policies)
    .filter(({ effect, applies }) => effect === 'Deny' && applies)
    .slice(0, STATEMENTS_MAX)
    .map(({ name, parts }) => {
      const conditions = parts.filter(isCondition).map(describeCondition).join('; ');
      const because = conditions === '' ? '' : ` (${conditions})`;
      return `${name} explicitly denies ${request.action}${because}.`;
    });
  return [...denies, 'An Allow never overrides a Deny, so remove or narrow the Deny.'].join(' ');
}

/**
 * Names the policies that lack an Allow, and the statements that fail only on a condition, or that
 * mistake an alias for its key.
 */
export function describeGaps(
  request: AccessRequest,
  policies: Policies,
  gaps: readonly PolicyType[],
  describeCondition: Wording,
): string {
  const nearMisses = listStatements(request, policies)
    .filter(({ type, effect }) => effect === 'Allow' && (type === RESOURCE || gaps.includes(type)))
    .map(({ name, parts }) => ({ name, unmet: parts.filter(({ matched }) => !matched) }))
    .flatMap(({ name, unmet }) => {
      const elements = unmet.filter((part) => !isCondition(part));
      if (elements.length > 0)
        return elements.every((part) => namesAlias(request, part)) ? `${name} ${HAS_ALIAS}` : [];
      if (unmet.length === 0) return [];
      return `${name} fails on ${unmet.map(describeCondition).join('; ')}.`;
    })
    .slice(0, STATEMENTS_MAX);
  return [...gaps.map((gap) => describeGap(request, policies, gap)), ...nearMisses].join(' ');
}

function describeGap(request: AccessRequest, policies: Policies, gap: PolicyType): string {
  const { resource, sessionTitle } = policies;
  const { action, principal } = request;
  const policy = getResourcePolicyName(request);
  const isForeign = resource !== undefined && resource.account !== principal.account;
  if (principal.type === 'Service') {
    return `The ${policy} does not allow ${action} to this service, which no account includes.`;
  }
  if (gap === RESOURCE) {
    const whose = isForeign ? `${policy} in account ${resource.account}` : policy;
    return `The ${whose} allows ${action} neither to the caller nor to its account.`;
  }
  if (gap === 'session policy' && sessionTitle)
    return `The ${sessionTitle} does not allow ${action}.`;
  if (gap !== 'identity-based policy') return `The caller's ${gap} does not allow ${action}.`;
  const none = `identity policy of the caller allows ${action}`;
  if (isForeign) return `Access to another account needs both sides, and no ${none}.`;
  // within its account, a bucket needs no policy that delegates to IAM
  if (resource && policy === 'bucket policy') return `Neither the ${policy} nor any ${none}.`;
  return resource ? `The ${policy} leaves the decision to IAM, and no ${none}.` : `No ${none}.`;
}

type NamedStatement = ExplainedStatement & { readonly type: PolicyType; readonly name: string };

function listStatements(request: AccessRequest, policies: Policies): NamedStatement[] {
  return explain(request, policies).policies.flatMap(({ type, group, statements }) =>
    statements.map((statement) => {
      const sid = statement.sid === null ? '' : ` ${JSON.stringify(statement.sid)}`;
      const policy = namePolicy(request, policies, { type, group });
      const name = `Statement ${statement.number}${sid} of ${policy}`;
      return { ...statement, type, name };
    }),
  );
}

function namePolicy(
  request: AccessRequest,
  { sessionTitle }: Policies,
  { type, group }: { type: PolicyType; group: string | undefined },
): string {
  if (type === 'session policy' && sessionTitle) return `the ${sessionTitle}`;
  if (group !== undefined) return `a policy of group ${group}`;
  if (type === 'identity-based policy') return 'an identity policy';
  return `the ${type === RESOURCE ? getResourcePolicyName(request) : type}`;
}

export const isCondition = ({ part }: ExplainedPart): boolean =>
  !/^(?:Not)?(?:Principal|Action|Resource)$/.test(part);

/** How a reason describes a condition. */
export type Wording = (condition: ExplainedPart) => string;

const quote = (values: readonly string[]): string =>
  values.map((value) => JSON.stringify(value)).join(', ');

/** Why no request can have a value for a condition's key, if that is so. */
export const explainAbsence = ({ part, given }: ExplainedPart): string | undefined =>
  given === null ? describeUnknownKey(part.slice(part.indexOf(' ') + 1)) : undefined;

const mentionFlaw = ({ flaw }: ExplainedPart): string => (flaw ? `, but ${flaw}` : '');

/** Only the operator may read this, because a value can be a secret, such as an external id. */
export const withValues: Wording = (condition) => {
  const { part, wanted, given } = condition;
  const absence = explainAbsence(condition);
  if (absence) return `${part} ${quote(wanted)}: ${absence}`;
  const value = given === null ? 'no value' : quote(given);
  const isPlainHttp = / aws:SecureTransport$/i.test(part) && given?.[0] === 'false';
  const advice = isPlainHttp
    ? ', so add --tls to "keyspan run", or use the HTTPS URL from "keyspan env --tls"'
    : '';
  return `${part} ${quote(wanted)}: the request has ${value}${advice}${mentionFlaw(condition)}`;
};

/** `true` and `false` reveal nothing. */
export const withoutValues: Wording = (condition) => {
  const { part, wanted, given, matched } = condition;
  const isFlag = [...wanted, ...(given ?? [])].every((value) => /^(?:true|false)$/.test(value));
  if (isFlag) return withValues(condition);
  const absence = explainAbsence(condition);
  if (absence) return `${part}: ${absence}`;
  const judged = matched ? 'a value that meets it' : 'a value that does not meet it';
  const value = condition.flaw ? 'a value' : judged;
  return `${part}: the request has ${given === null ? 'no value' : value}${mentionFlaw(condition)}`;
};
