// Finds the grant that came nearest to allowing a denied request. Advice must not suggest a policy
// statement in its place, because that would bypass the grant's constraints.
import { LIMITS } from '../../../core/limits.js';
import {
  describeConstraints,
  describeUnmetConstraints,
  isWithin,
  takesContext,
} from '../grants/grant-constraints.js';
import { markAsService } from '../grants/grant-index.js';
import type { StoredGrant } from '../records/grant-records.js';
import type { StoredKey } from '../records/records.js';
import type { Access } from './access-context.js';

interface Candidate {
  readonly grant: StoredGrant;
  /** whether the grant lists the request's operation */
  readonly isListed: boolean;
  /** one clause for each restriction that the request fails */
  readonly failures: readonly string[];
}

/**
 * Says why the caller's nearest grant does not allow an access, without any constraint's values.
 * @returns undefined if no grant was meant to restrict this access
 */
export function describeNearestGrant(access: Access): string | undefined {
  const operation = access.action.slice('kms:'.length);
  if (!access.key || operation === 'RetireGrant') return undefined;
  const [nearest] = listCallersGrants(access, access.key)
    .map((grant) => compareWithGrant(access, operation, grant))
    .filter(({ grant, isListed }) => isListed || restrictsSameData(access, operation, grant))
    .sort(byDistance);
  if (!nearest) return undefined;
  const { grant, isListed, failures } = nearest;
  const name = `Grant ${grant.id}${grant.name ? ` ${JSON.stringify(grant.name)}` : ''}`;
  if (!isListed) return `${name} has constraints, and does not list the operation ${operation}.`;
  return failures.length > 0 ? `${name} fails on ${failures.join('; ')}.` : undefined;
}

/** A caller may have a grant for each of thousands of tenants, so only some of them are read. */
export function listCallersGrants(
  { kms, caller: { principal } }: Access,
  key: StoredKey,
): StoredGrant[] {
  const names = kms.identities.of(principal).names ?? principal.names;
  const grantees = principal.type === 'Account' ? names : [...names, principal.root];
  const asService = principal.type === 'Service' ? names.map(markAsService) : [];
  return [...grantees, ...asService]
    .flatMap((grantee) => kms.records.grants.ofGrantee(key, grantee, LIMITS.explained_grants_max))
    .filter(({ endedAt }) => endedAt === undefined);
}

function compareWithGrant(
  { caller, details }: Access,
  operation: string,
  grant: StoredGrant,
): Candidate {
  const failures = describeUnmetConstraints(grant.constraints, {
    operation,
    encryptionContext: details.encryptionContext,
    sourceArn: caller.origin?.sourceArn,
  });
  if (operation === 'CreateGrant' && details.grant && !isWithin(details.grant, grant)) {
    failures.push('its terms: the new grant has more operations or weaker constraints');
  }
  return { grant, isListed: grant.operations.some((listed) => listed === operation), failures };
}

/** A caller who may encrypt for only one tenant is not meant to decrypt for all of them. */
function restrictsSameData({ caller }: Access, operation: string, grant: StoredGrant): boolean {
  const isForWholeAccount = grant.grantee === caller.principal.root;
  if (isForWholeAccount || !describeConstraints(grant.constraints)) return false;
  return takesContext(operation) && grant.operations.some(takesContext);
}

const byDistance = (left: Candidate, right: Candidate): number =>
  Number(right.isListed) - Number(left.isListed) || left.failures.length - right.failures.length;
