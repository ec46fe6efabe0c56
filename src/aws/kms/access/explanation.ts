import { aliasArn, isAccount, parseArn, rootArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import { formatDenial } from '../../../auth/policies/denial.js';
import { explain, type Explanation } from '../../../auth/policies/explain.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { KeyspanError } from '../../../core/errors.js';
import { withKind } from '../../../core/errors/detail.js';
import type {
  PolicyExplanation,
  PolicyQuestion,
} from '../../../protocol/aws/policy-explanation.js';
import type { Access } from './access-context.js';
import {
  explainChecks,
  findDenyReason,
  isGranted,
  policiesOn,
  toAccessRequest,
  type KeyAuthorization,
} from './authorize.js';
import { KMS_PERMISSIONS, listRemarks, parseDraftPolicy } from './policy-remarks.js';
import { findAction, simulatedChecks } from './simulation.js';
import { getDeclaration } from '../action-table.js';
import { findStateRefusal } from '../keys/key.js';
import { describeAccountLimit, findKey, isAlias, type FoundKey } from '../keys/key-lookup.js';
import { invalid } from '../formats/key-spec.js';
import type { ActionRules, KmsCaller, KmsContext } from '../requests/request.js';

/**
 * Explains how policies and grants decide a request, without running it. If the request involves
 * several decisions, this explains the first denial, or else the last decision.
 * @param caller a caller in the key's region, unless the key's ARN names the region
 * @throws ValidationException, NotFoundException, MalformedPolicyDocumentException
 */
export async function explainAccess(
  kms: KmsContext,
  question: PolicyQuestion,
  asking: KmsCaller,
): Promise<PolicyExplanation> {
  requireExplainable(question);
  const { key: given } = question;
  const caller = { ...asking, region: parseArn(given ?? '')?.region ?? asking.region };
  const newAlias = findNewAlias(kms, question, caller);
  const found = given === undefined || newAlias ? undefined : findAnyKey(kms, caller, given);
  const simulated = await simulatedChecks(kms, { question, caller, found, newAlias });
  const { keyPolicy: policy } = question;
  const draft = policy === undefined ? undefined : { policy, document: parseDraftPolicy(policy) };
  const checks = draft ? withKeyPolicy(simulated, draft) : simulated;
  const explanations = checks.map((one) => explainOne(one));
  const shown = explanations.find(({ allowed }) => !allowed) ?? explanations.at(-1);
  assert(shown, 'a request needs at least one permission');
  const key = checks[0]?.access.key;
  const owner = key && parsePrincipal(rootArn(key.account));
  const remarks = draft && owner && listRemarks(kms.identities, owner, draft.document);
  return {
    ...shown,
    ...(shown.allowed &&
      newAlias && { reason: `${shown.reason}. ${KEY_UNCHECKED}`, isKeyUnchecked: true }),
    ...(!shown.allowed && { denial: shown.denial ?? explainChecks(checks) }),
    stateRefusal: key && findStateRefusal(key, getDeclaration(findAction(question.action))),
    remarks: caller.principal.type === 'Service' ? [...(remarks ?? []), OF_SERVICE] : remarks,
  };
}

const OF_SERVICE =
  "A service's real call has a source and an encryption context, and a statement without a " +
  'condition on them lets any account use the key through it. --use knows those values.';

const KEY_UNCHECKED = 'A new alias also needs this permission on its key, which was not checked';

/** @returns the alias's ARN, if the question is about creating one that does not exist yet */
function findNewAlias(
  { records }: KmsContext,
  { action, key = '', keyPolicy }: PolicyQuestion,
  { principal, region }: KmsCaller,
): string | undefined {
  if (action !== 'kms:CreateAlias' || !isAlias(key) || keyPolicy !== undefined) return undefined;
  const { account = principal.account, resource: name = key } = parseArn(key) ?? {};
  const isNew = account === principal.account && !records.alias(account, region, name);
  return isNew ? aliasArn(region, account, name) : undefined;
}

function withKeyPolicy(
  checks: KeyAuthorization[],
  draft: { policy: string; document: PolicyDocument },
): KeyAuthorization[] {
  return checks.map(({ access, resource }) => ({
    access: {
      ...access,
      key: access.key && { ...access.key, ...draft, principalIds: undefined },
    },
    resource,
  }));
}

function explainOne({ access, resource }: KeyAuthorization): PolicyExplanation {
  const { caller, action, key } = access;
  const { principal } = caller;
  const request = toAccessRequest(access, resource);
  const explanation = explain(request, policiesOn(access));
  const { decision, policies } = explanation;
  const result = { principal: principal.arn, action, resource, policies };
  if (key && key.account !== principal.account && findScope(action) !== 'any key') {
    const reason = describeAccountLimit(action);
    return { ...result, allowed: false, reason, denial: { reason: `${reason}.`, fixes: [] } };
  }
  if (key && isGranted({ ...access, key }, decision)) {
    return { ...result, allowed: true, reason: `a grant on ${resource} allows ${action}` };
  }
  const reason = decision.allowed
    ? formatPermission(access, resource, explanation)
    : formatDenial(request, findDenyReason({ access, resource }, decision));
  return { ...result, allowed: decision.allowed, reason };
}

const findScope = (permission: string): ActionRules['scope'] =>
  getDeclaration(findAction(permission)).scope;

/** @throws ValidationException for permissions that policies alone do not decide */
function requireExplainable({ action, key, keyPolicy }: PolicyQuestion): void {
  if (keyPolicy !== undefined && key === undefined) throw invalid('A key policy needs a key.');
  if (!KMS_PERMISSIONS.includes(action)) {
    const message = `Unknown permission ${action}.`;
    throw new KeyspanError('ValidationException', message, withKind('unknown-permission'));
  }
  if (action === 'kms:RetireGrant') {
    throw invalid('RetireGrant depends on the grant: no policy alone allows it.');
  }
  if ((findScope(action) === 'account') === (key === undefined)) return;
  throw invalid(`${action} ${key === undefined ? 'needs a key' : 'does not take a key'}.`);
}

/** Finds a key as the caller names it, or by id or ARN in any account. */
export function findAnyKey(kms: KmsContext, caller: KmsCaller, given: string): FoundKey {
  const account = kms.records.isKeyId(given)
    ? kms.records.findKeyAccount(given)
    : parseArn(given)?.account;
  const isAccountKnown = account !== undefined && isAccount(account);
  const principal = isAccountKnown ? parsePrincipal(rootArn(account)) : caller.principal;
  const owner = { principal, region: caller.region };
  return findKey(kms.records, { caller: owner, action: 'DescribeKey' }, given);
}

function formatPermission(
  { caller, action, key }: Access,
  resource: string,
  { policies }: Explanation,
): string {
  const { principal } = caller;
  const who = `User: ${principal.arn} is authorized to perform: ${action}`;
  const isRoot = principal.type === 'Account';
  const own = isRoot ? "as its account's root" : 'by an identity-based policy';
  const isNamed = policies.some(
    ({ type, statements }) =>
      type === 'resource-based policy' &&
      statements.some(({ effect, applies, delegates }) => {
        return effect === 'Allow' && applies && !delegates;
      }),
  );
  const isDirect = principal.type === 'Service' || (key?.account === principal.account && isNamed);
  const by = !key ? own : isDirect ? RESOURCE_BASED : `${RESOURCE_BASED} and ${own}`;
  return `${who} on resource: ${resource} ${by}`;
}

const RESOURCE_BASED = 'by a resource-based policy';
