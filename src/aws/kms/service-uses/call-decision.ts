// Asks the ordinary evaluator about a service's call, once for each way in which it may arrive.
import { evaluate, type Decision } from '../../../auth/policies/evaluate.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import type { Principal } from '../../../auth/principal.js';
import { LIMITS } from '../../../core/limits.js';
import { GRANT_OPERATIONS } from '../../../protocol/aws/kms-fields.js';
import type { DecidedCall, UseAnswer } from '../../../protocol/aws/use-answer.js';
import type { Access } from '../access/access-context.js';
import { explainChecks, isGranted, policiesOn, toAccessRequest } from '../access/authorize.js';
import { listCallersGrants } from '../access/nearest-grant.js';
import { describeConstraints, takesContext } from '../grants/grant-constraints.js';
import { conditionKeys } from '../grants/grant-terms.js';
import type { StoredGrant } from '../records/grant-records.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import type { PlannedCall } from './planned-calls.js';
import { assume, OPEN, type Side } from './unknown-values.js';

export interface KeyScene {
  readonly kms: KmsContext;
  readonly key: StoredKey;
  /** an identity policy that the caller would have too */
  readonly added?: PolicyDocument | undefined;
  /** whether the caller would have a grant for every call */
  readonly hasGrant?: boolean | undefined;
}

export type KeyAccess = Access & { readonly key: StoredKey };
type Arrival = { readonly principal: Principal; readonly viaService: string | undefined };

export function buildAccess(
  { kms, key }: KeyScene,
  call: PlannedCall,
  { principal, viaService, side }: Arrival & { readonly side: Side },
  doubts = new Set<string>(),
): KeyAccess {
  const { action, terms, encryptionContext, sourceArn, conditions } = call;
  const operations = side === 'best' ? [] : [...GRANT_OPERATIONS];
  const isKnown = (name: string): boolean => {
    // no service principal can use an AWS managed key as a member of its account
    if (key.manager === 'AWS' && name === 'kms:calleraccount') return true;
    return call.isKnown(name) && !lacksOrganization({ kms, key }, call, name);
  };
  return {
    kms,
    key,
    action: `kms:${action}`,
    caller: { principal, region: key.region, origin: { isSecure: true, viaService, sourceArn } },
    details: {
      encryptionContext,
      ...(takesContext(action) && { encryptionAlgorithm: 'SYMMETRIC_DEFAULT' }),
      ...(call.isOnSameKey !== undefined && { reEncryptOnSameKey: call.isOnSameKey }),
      ...(action === 'CreateGrant' && { grant: terms ?? { operations, constraints: {} } }),
      keys: () => [...(terms ? conditionKeys(terms) : []), ...Object.entries(conditions)],
      assume: assume({ ...call, isKnown }, side, doubts),
    },
  };
}

/** The real account may be in an organization, although no seed has given it one. */
function lacksOrganization({ kms, key }: KeyScene, call: PlannedCall, name: string): boolean {
  const [, whose] = /^aws:(principal|source|resource)org/.exec(name) ?? [];
  const isStated = Object.keys(call.conditions).some((given) => given.toLowerCase() === name);
  if (!whose || isStated || (whose === 'principal' && call.service)) return false;
  return !kms.identities.organization?.((whose === 'resource' ? key : call.principal).account);
}

export function decideCall(scene: KeyScene, call: PlannedCall): DecidedCall {
  const { principal, evidence, neededIf, viaServices, terms } = call;
  const doubts = new Set<string>();
  const results = [principal, ...addOtherNames(principal, scene.key.region)].map((named) => {
    const byVia = viaServices.map((viaService) =>
      decideArrival(scene, call, { principal: named, viaService }, doubts),
    );
    if (new Set(byVia).size > 1) doubts.add('whether and how the call has kms:ViaService');
    return unite(byVia);
  });
  if (new Set(results).size > 1) doubts.add(`whether ${principal.arn} has other names`);
  const result = unite(results);
  const action = `kms:${call.action}`;
  const decided = { principal: principal.arn, action, grantee: terms?.grantee, evidence, neededIf };
  if (result === 'allowed') return { ...decided, result };
  if (result === 'unknown') {
    return { ...decided, result, reason: `It depends on ${[...doubts].join(', ')}.` };
  }
  const access = buildAccess(scene, call, { principal, viaService: viaServices[0], side: 'best' });
  const { reason } = explainChecks([{ access, resource: scene.key.arn }]);
  return { ...decided, result, reason };
}

const unite = (results: readonly DecidedCall['result'][]): DecidedCall['result'] =>
  results.reduce((united, result) => (united === result ? united : 'unknown'));

/** AWS's guides give one name for each service, but do not say that the others fail. */
function addOtherNames(principal: Principal, region: string): Principal[] {
  if (principal.type !== 'Service') return [];
  const [service] = principal.arn.split('.');
  const names = [`${service}.amazonaws.com`, `${service}.${region}.amazonaws.com`];
  return [{ ...principal, names: names.flatMap((name) => [name, `${name}.cn`]) }];
}

function decideArrival(scene: KeyScene, call: PlannedCall, arrival: Arrival, doubts: Set<string>) {
  const own = new Set<string>();
  const worst = buildAccess(scene, call, { ...arrival, side: 'worst' }, own);
  const best = buildAccess(scene, call, { ...arrival, side: 'best' }, own);
  const isAllowed = (access: KeyAccess, decision: Decision): boolean =>
    decision.allowed ||
    (decision.kind === 'implicit-deny' && Boolean(call.grantee ?? scene.hasGrant)) ||
    isGranted(access, decision);
  if (isAllowed(worst, decide(scene, worst))) return 'allowed';
  const decision = decide(scene, best);
  const isUndenied = decision.allowed || decision.kind === 'implicit-deny';
  const mayMeetGrant = isUndenied && hasOpenValues(call) && hasConstrainedGrant(best, call);
  if (!isAllowed(best, decision) && !mayMeetGrant) return 'denied';
  for (const doubt of own.size > 0 ? own : ["whether the call meets a grant's terms"]) {
    doubts.add(doubt);
  }
  return 'unknown';
}

function decide({ key, added }: KeyScene, access: KeyAccess): Decision {
  const policies = policiesOn(access);
  const identity = added ? [...policies.identity, added] : policies.identity;
  return evaluate(toAccessRequest(access, key.arn), { ...policies, identity });
}

function hasConstrainedGrant(access: KeyAccess, { action, terms }: PlannedCall): boolean {
  const needed = [action, ...(terms?.operations ?? [])];
  const grants = listCallersGrants(access, access.key);
  const mayCover = ({ operations, constraints }: StoredGrant): boolean =>
    needed.every((operation) => operations.includes(operation)) &&
    describeConstraints(constraints) !== undefined;
  return grants.length >= LIMITS.explained_grants_max || grants.some(mayCover);
}

/** Whether a grant's constraints could name something about the call that is not known. */
function hasOpenValues({ action, service, encryptionContext, sourceArn }: PlannedCall): boolean {
  if (service && (sourceArn ?? OPEN).endsWith(OPEN)) return true;
  if (!encryptionContext) return action !== 'DescribeKey';
  return [...encryptionContext.values()].some((value) => value.endsWith(OPEN));
}

/** @param results those of `calls`, in their order */
export function concludeUse(
  calls: readonly PlannedCall[],
  results: readonly DecidedCall[],
): UseAnswer['answer'] {
  const denied = calls.filter((_, at) => results[at]?.result === 'denied');
  const alternatives = calls.filter(({ isAlternative }) => isAlternative);
  const hasNoWay = alternatives.length > 0 && alternatives.every((call) => denied.includes(call));
  if (hasNoWay || denied.some(({ neededIf }) => neededIf === undefined)) return 'fails';
  return results.every(({ result }) => result === 'allowed') ? 'works' : 'unknown';
}
