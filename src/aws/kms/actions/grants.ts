import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
import { withAwsMessage } from '../../../core/errors/explained-error.js';
import type { GrantId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { lastPart } from '../../../core/arn.js';
import { requireQuota, type QuotaItem } from '../../../store/quotas.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { formatUndisclosedDenial } from '../../../auth/policies/denial.js';
import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import { bindPrincipals, findOrphanedId } from '../../../auth/policies/principal-ids.js';
import { noteGrantContext } from '../../../auth/rules/encryption-contexts.js';
import { checkPrincipals } from '../../../auth/rules/named-principals.js';
import {
  authorizeKey,
  findAuthorized,
  explainIdentityVerdict,
  identityVerdict,
  toObserved,
} from '../access/authorize.js';
import { dryRun } from './dry-run.js';
import { hasEnded, mayRetire, requireRetirable } from '../access/grant-access.js';
import {
  addGrant,
  addSuccessor,
  digestGrantTerms,
  endGrant,
  removeGrant,
  type GrantTerms,
  type StoredGrant,
} from '../records/grant-records.js';
import {
  conditionKeys,
  constraintType,
  getConstraintContext,
  invalidGrantPrincipal,
  readTerms,
  requireGrantable,
} from '../grants/grant-terms.js';
import { checkGrantId, chooseGrantId } from '../grants/grant-ids.js';
import { resolveUniqueId } from '../grants/unique-ids.js';
import { requireState } from '../keys/key.js';
import { keyUnchanged } from '../keys/key-change.js';
import { findKeyById, isAlias } from '../keys/key-lookup.js';
import { invalid } from '../formats/key-spec.js';
import { simulatedSeconds, type StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

export const GRANT_ACTIONS = {
  CreateGrant: {
    scope: 'any key',
    states: 'grant',
    quota: 50,
    logs: ['Constraints', 'Name', 'Operations'],
    replay: (kms, _request, kept) => grantResponse(kms, String(kept['path'])),
    run: createGrant,
  },
  RevokeGrant: { scope: 'any key', states: 'any', quota: 50, run: revokeGrant },
  RetireGrant: { scope: 'any key', states: 'any', quota: 50, run: retireGrant },
} satisfies KmsActions;

/**
 * Returns the existing grant if one has the same name and terms. As on AWS, a principal that was
 * deleted and created again gets a new grant.
 */
async function createGrant(
  kms: KmsContext,
  request: KmsRequest<'CreateGrant'>,
): Promise<KmsResponse> {
  const { caller, params, call } = request;
  const resolve = (name: string | undefined): string | undefined =>
    name && resolveUniqueId(kms.identities, name);
  const GranteePrincipal = resolve(params.GranteePrincipal);
  const RetiringPrincipal = resolve(params.RetiringPrincipal);
  const terms = readTerms({ ...params, GranteePrincipal, RetiringPrincipal });
  const key = findKeyById(kms.records, request, params.KeyId);
  const encryptionContext = getConstraintContext(terms);
  const keys = (): ReturnType<typeof conditionKeys> => conditionKeys(terms);
  authorizeKey(kms, request, key, { encryptionContext, keys, grant: terms });
  requireState(key, request.rules);
  requireGrantable(key, terms);
  noteGrantContext(request, encryptionContext ?? []);
  const names = [GranteePrincipal ?? [], RetiringPrincipal ?? []].flat();
  checkPrincipals(kms.identities, request, {
    place: 'grant',
    names,
    refuse: invalidGrantPrincipal,
  });
  const namesakes = findNamesakes(kms, key, terms);
  const known = namesakes.find((grant) => !isOrphaned(kms, grant));
  const principalIds = bindPrincipals(kms.identities, names);
  const id = chooseGrantId(kms.records.grants, key, terms, principalIds);
  const path = KEYSPACE.kmsGrant(key.account, key.region, key.id, id);
  const counted = grantQuota(kms, key, path);
  if (!known) requireQuota(counted);
  if (params.DryRun) throw dryRun();
  if (known) return grantResponse(kms, known.path);
  const createdAt = simulatedSeconds(kms.clock);
  const grant = {
    ...terms,
    id,
    key: key.id,
    issuer: caller.principal.root,
    principalIds,
    createdAt,
    ...rewindOfNewGrant(kms),
  };
  const [orphan] = namesakes;
  const addition = orphan ? addSuccessor(orphan, grant) : addGrant(key, grant);
  const part = joinParts(addition, ...endedGrantRemovals(kms, key), keyUnchanged(key));
  await kms.records.quotas.add(counted, (turn) =>
    kms.records.change(call, joinParts(part, turn), { path }),
  );
  return grantResponse(kms, path);
}

/** A delayed grant records how far the clock has been moved back, to measure its delay. */
export function rewindOfNewGrant({ clock, grantDelayMs }: KmsContext): { rewoundMs?: number } {
  const rewoundMs = clock.rewound();
  return grantDelayMs > 0 && rewoundMs > 0 ? { rewoundMs } : {};
}

/** Whether a grant is bound to a user or role that has been deleted since. */
export const isOrphaned = (
  { identities }: KmsContext,
  { principalIds = [] }: StoredGrant,
): boolean =>
  principalIds.some(([arn]) => findOrphanedId(identities, principalIds, arn) !== undefined);

/** @param path store path of the grant */
const grantResponse = (
  { grantTokens }: Pick<KmsContext, 'grantTokens'>,
  path: string,
): KmsResponse => ({
  GrantId: lastPart(path),
  GrantToken: grantTokens.issue(path),
});

export function findNamesakes(kms: KmsContext, key: StoredKey, terms: GrantTerms): StoredGrant[] {
  const digest = digestGrantTerms(terms);
  return digest === undefined ? [] : kms.records.grants.listByDigest(key, digest);
}

/** The quota of grants per key. */
function grantQuota({ records }: KmsContext, key: StoredKey, path: string): QuotaItem {
  const max = LIMITS.kms_grants_per_key_max;
  return {
    kind: `grants of ${key.path}`,
    path,
    max,
    count: () => records.grants.count(key),
    isCounted: (one) => records.grants.at(one) !== undefined,
    exceeded: () => {
      const message = `A KMS key can have at most ${max} grants: ${key.arn}`;
      return new KeyspanError('LimitExceededException', message);
    },
  };
}

/**
 * Deletes grants whose revocation or retirement has taken effect. A few are deleted with each
 * change to the key's grants.
 */
function endedGrantRemovals(kms: KmsContext, key: StoredKey, except?: StoredGrant): CommitPart[] {
  const parts: CommitPart[] = [];
  for (const grant of kms.records.grants.ended(key)) {
    if (parts.length === LIMITS.kms_ended_grants_max) break;
    if (grant !== except && hasEnded(kms, grant)) parts.push(removeGrant(grant));
  }
  return parts;
}

async function revokeGrant(
  kms: KmsContext,
  request: KmsRequest<'RevokeGrant'>,
): Promise<KmsResponse> {
  const { GrantId, DryRun } = request.params;
  const key = findAuthorized(kms, request);
  const grant = findGrant(kms, key, GrantId);
  if (!grant) throw grantNotFound(GrantId);
  if (DryRun) throw dryRun();
  return endOrRemoveGrant(kms, request, key, grant);
}

async function retireGrant(
  kms: KmsContext,
  request: KmsRequest<'RetireGrant'>,
): Promise<KmsResponse> {
  const { caller, params } = request;
  const grant = findRetirable(kms, request);
  request.resource = grant.keyArn;
  const key = kms.records.key(grant.account, grant.region, grant.key);
  if (!key) throw grantNotFound(grant.id);
  const encryptionContext = getConstraintContext(grant);
  const details = { encryptionContext, keys: () => constraintType(grant) };
  const access = { kms, caller, action: 'kms:RetireGrant', key, details };
  kms.identities.observer?.note({
    ...toObserved(request, { access, resource: key.arn }),
    allows: (policies) => {
      const verdict = identityVerdict(access, { ...policies, resource: undefined });
      return mayRetire(kms, caller.principal, grant, verdict);
    },
  });
  requireRetirable(kms, request, grant, {
    verdict: identityVerdict(access),
    explain: () => explainIdentityVerdict(access),
  });
  request.call.eventData = { grantId: grant.id };
  if (params.DryRun) throw dryRun();
  return endOrRemoveGrant(kms, request, key, grant);
}

/** Finds a grant by its token, or by its key and id. */
function findRetirable(kms: KmsContext, request: KmsRequest<'RetireGrant'>): StoredGrant {
  const { GrantToken, KeyId, GrantId } = request.params;
  if (GrantToken !== undefined) {
    if (KeyId !== undefined || GrantId !== undefined) {
      throw invalid('You must specify either a grant token or a key ID and a grant ID.');
    }
    const path = kms.grantTokens.read(GrantToken);
    const grant = kms.records.grants.at(path);
    if (grant && grant.endedAt === undefined && grant.region === request.caller.region)
      return grant;
    throw grantNotFound(lastPart(path));
  }
  if (KeyId === undefined || GrantId === undefined) {
    throw invalid('You must specify either a grant token or a key ID and a grant ID.');
  }
  if (!KeyId.startsWith('arn:') && !isAlias(KeyId)) {
    const message = `RetireGrant needs the key's ARN, which DescribeKey returns for '${KeyId}'.`;
    throw new KeyspanError('NotFoundException', message);
  }
  const key = findKeyById(kms.records, request, KeyId);
  const grant = findGrant(kms, key, GrantId);
  if (grant) return grant;
  request.resource = key.arn;
  const denied = { principal: request.caller.principal, action: 'kms:RetireGrant' };
  const reason = `The key has no grant ${GrantId}. It may have been revoked or retired.`;
  const error = new DeniedError('AccessDeniedException', reason, reason);
  throw withAwsMessage(error, formatUndisclosedDenial(denied));
}

/**
 * Finds a grant that has not been revoked or retired.
 * @throws InvalidGrantIdException
 */
export function findGrant(kms: KmsContext, key: StoredKey, id: string): StoredGrant | undefined {
  checkGrantId(id);
  const path = KEYSPACE.kmsGrant(key.account, key.region, key.id, id as GrantId);
  const grant = kms.records.grants.at(path);
  return grant?.endedAt === undefined ? grant : undefined;
}

const grantNotFound = (id: string): KeyspanError =>
  new KeyspanError('NotFoundException', `Grant ID ${id} not found`);

async function endOrRemoveGrant(
  kms: KmsContext,
  { call }: { readonly call: Call },
  key: StoredKey,
  grant: StoredGrant,
): Promise<KmsResponse> {
  const part =
    kms.grantDelayMs === 0 ? removeGrant(grant) : endGrant(grant, kms.clock.steady() / 1_000);
  await kms.records.change(call, joinParts(part, ...endedGrantRemovals(kms, key, grant)));
  return {};
}

/**
 * The parts of a commit that delete the grants of a removed key, each with one compare and at most
 * two writes.
 */
export function* grantRemovals(kms: KmsContext, key: StoredKey): Iterable<CommitPart> {
  const limit = LIMITS.store_commit_writes_max;
  for (let after: string | undefined; ;) {
    const page = kms.records.grants.page(key, { after, limit });
    for (const grant of page) yield removeGrant(grant);
    if (page.length < limit) return;
    after = page.at(-1)?.id;
  }
}
