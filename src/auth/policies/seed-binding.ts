// How a seed binds a policy or grant that is still what it gave (src/operator/seeds/DESIGN.md).
import { parsePrincipal } from '../principal.js';
import type { Identities } from './identities.js';
import { bindPrincipals, type PrincipalIds } from './principal-ids.js';

/** The ARNs of the users and roles that a seed lists. */
export type ListedPrincipals = ReadonlySet<string>;

interface Binding {
  /** the principals that the policy or grant names */
  readonly names: readonly string[];
  readonly principalIds: PrincipalIds | undefined;
}

/**
 * Binds the listed principals, and the names that were never bound. Any other name keeps its id.
 * @returns undefined if that changes nothing
 */
export function rebindPrincipals(
  identities: Identities,
  listed: ListedPrincipals,
  { names, principalIds }: Binding,
): PrincipalIds | undefined {
  const former = new Map(principalIds);
  // a session counts as its role
  const isListed = (arn: string): boolean =>
    listed.has(identities.of(parsePrincipal(arn)).arn ?? arn);
  const changed = bindPrincipals(identities, names)?.filter(
    ([arn, id]) => former.get(arn) !== id && (!former.has(arn) || isListed(arn)),
  );
  return changed?.length ? [...new Map([...former, ...changed])] : undefined;
}

/** @param name the policy or grant, as a seed's report names it */
export const nameRebinding = (name: string): string => `the principals of ${name}`;
