import { parseArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import { checkPrincipals } from '../../../auth/rules/named-principals.js';
import { showPrincipal } from '../../../auth/rules/recreated-principals.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { authorizeAccount, findAuthorized } from '../access/authorize.js';
import type { StoredGrant } from '../records/grant-records.js';
import { describeConstraints } from '../grants/grant-constraints.js';
import type { PathRange } from '../grants/grant-index.js';
import {
  comparablePrincipal,
  invalidGrantPrincipal,
  readGrantPrincipal,
} from '../grants/grant-terms.js';
import { isUniqueId, resolveUniqueId } from '../grants/unique-ids.js';
import { findGrant } from './grants.js';
import { invalid } from '../formats/key-spec.js';
import { paginate, readMarker } from '../keys/pagination.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

export const GRANT_LIST_ACTIONS = {
  ListGrants: { scope: 'any key', states: 'any', quota: 100, run: listGrants },
  ListRetirableGrants: { scope: 'account', states: 'any', quota: 100, run: listRetirableGrants },
} satisfies KmsActions;

const LIST_LIMIT = 50;

async function listGrants(
  kms: KmsContext,
  request: KmsRequest<'ListGrants'>,
): Promise<KmsResponse> {
  const { GrantId, Limit = LIST_LIMIT, Marker } = request.params;
  const { GranteePrincipal, GranteeServicePrincipal } = request.params;
  const key = findAuthorized(kms, request);
  if (GranteePrincipal !== undefined && GranteeServicePrincipal !== undefined) {
    throw invalid('You can specify either GranteePrincipal or GranteeServicePrincipal.');
  }
  const grantee =
    GranteePrincipal && readGrantPrincipal(resolveUniqueId(kms.identities, GranteePrincipal));
  if (grantee) checkFilter(kms, request, grantee);
  const after = readMarker(Marker);
  const size = Math.min(Limit, LIMITS.kms_page_max);
  const filter = { grantee, service: GranteeServicePrincipal, after, limit: size + 1 };
  const found =
    GrantId === undefined
      ? findKeyGrants(kms, key, filter)
      : [findGrant(kms, key, GrantId) ?? []].flat().filter((grant) => isGrantee(grant, filter));
  const { items, fields } = paginate(found, size, (grant) => grant.id);
  return { Grants: items.map((grant) => toListEntry(kms, grant)), ...fields };
}

/** @throws InvalidArnException for a missing user or role, if the rule is enforced */
function checkFilter({ identities }: KmsContext, request: KmsRequest, name: string): void {
  const named = { place: 'grant filter', names: [name], refuse: invalidGrantPrincipal } as const;
  checkPrincipals(identities, request, named);
}

function isGrantee(grant: StoredGrant, { grantee, service }: GrantFilter): boolean {
  if (service !== undefined) return grant.granteeService === service;
  if (grantee === undefined) return true;
  if (grant.grantee === undefined) return false;
  return comparablePrincipal(grant.grantee) === comparablePrincipal(grantee);
}

interface GrantFilter {
  readonly grantee: string | undefined;
  readonly service: string | undefined;
  readonly after: string | undefined;
  readonly limit: number;
}

/** Lists a key's grants that have not been revoked or retired, sorted by id. */
function findKeyGrants(kms: KmsContext, key: StoredKey, filter: GrantFilter): StoredGrant[] {
  const { grantee, after, limit } = filter;
  const { grants } = kms.records;
  if (grantee !== undefined) {
    const prefix = KEYSPACE.kmsGrants(key.account, key.region, key.id);
    const listPaths = (range: PathRange): string[] => grants.pathsOfGrantee(key, grantee, range);
    return firstMatching(kms, listPaths, { after: after && prefix + after, limit });
  }
  const found: StoredGrant[] = [];
  for (let from = after; found.length < limit;) {
    const page = grants.page(key, { after: from, limit });
    found.push(...page.filter((grant) => grant.endedAt === undefined && isGrantee(grant, filter)));
    if (page.length < limit) break;
    from = page.at(-1)?.id;
  }
  return found.slice(0, limit);
}

/** Returns the first `limit` matching grants that exist and have not been revoked or retired. */
function firstMatching(
  kms: KmsContext,
  listPaths: (range: PathRange) => string[],
  { after, limit }: PathRange,
  fits: (grant: StoredGrant) => boolean = () => true,
): StoredGrant[] {
  const found: StoredGrant[] = [];
  for (let from = after; found.length < limit;) {
    const paths = listPaths({ after: from, limit });
    for (const path of paths) {
      if (found.length === limit) break;
      const grant = kms.records.grants.at(path);
      if (grant && grant.endedAt === undefined && fits(grant)) found.push(grant);
    }
    if (paths.length < limit) break;
    from = paths.at(-1);
  }
  return found;
}

/** Includes keys of all accounts, in the region of the request. */
async function listRetirableGrants(
  kms: KmsContext,
  request: KmsRequest<'ListRetirableGrants'>,
): Promise<KmsResponse> {
  const { caller, params } = request;
  const { RetiringPrincipal, RetiringServicePrincipal, Limit = LIST_LIMIT, Marker } = params;
  if ((RetiringPrincipal === undefined) === (RetiringServicePrincipal === undefined)) {
    throw invalid('You must specify either RetiringPrincipal or RetiringServicePrincipal.');
  }
  if (RetiringPrincipal === undefined)
    throw new DeniedError('AccessDeniedException', SERVICES_ONLY);
  const name = resolveUniqueId(kms.identities, RetiringPrincipal);
  if (isUniqueId(name)) {
    throw new KeyspanError('NotFoundException', `Retiring principal ${name} could not be found`);
  }
  const principal = readGrantPrincipal(name);
  authorizeAccount(kms, request, principal);
  if (parseArn(principal)?.account !== caller.principal.account) {
    const message = `The retiring principal is not in your account: ${principal}`;
    throw new KeyspanError('InvalidArnException', message);
  }
  checkFilter(kms, request, principal);
  const after = readMarker(Marker);
  const size = Math.min(Limit, LIMITS.kms_page_max);
  const listPaths = (range: PathRange): string[] =>
    kms.records.grants.pathsOfRetiring(principal, range);
  const isListed = ({ region, principalIds }: StoredGrant): boolean =>
    region === caller.region &&
    showPrincipal(kms.identities, principalIds, principal) === principal;
  const found = firstMatching(kms, listPaths, { after, limit: size + 1 }, isListed);
  const { items, fields } = paginate(found, size, (grant) => grant.path);
  return { Grants: items.map((grant) => toListEntry(kms, grant)), ...fields };
}

const SERVICES_ONLY =
  'The RetiringServicePrincipal filter is only usable by callers in a service principal.';

/** KMS API, GrantListEntry */
function toListEntry({ identities }: KmsContext, grant: StoredGrant): KmsResponse {
  const constraints = describeConstraints(grant.constraints);
  const show = (arn: string | undefined): string | undefined =>
    arn && showPrincipal(identities, grant.principalIds, arn);
  const grantee = show(grant.grantee);
  const retiring = show(grant.retiring) ?? grant.retiringService;
  return {
    KeyId: grant.keyArn,
    GrantId: grant.id,
    Name: grant.name ?? '',
    CreationDate: grant.createdAt,
    ...(grantee !== undefined && { GranteePrincipal: grantee }),
    ...(retiring !== undefined && { RetiringPrincipal: retiring }),
    IssuingAccount: grant.issuer,
    Operations: grant.operations,
    ...(constraints && { Constraints: constraints }),
    ...(grant.granteeService !== undefined && { GranteeServicePrincipal: grant.granteeService }),
    ...(grant.retiringService !== undefined && { RetiringServicePrincipal: grant.retiringService }),
  };
}
