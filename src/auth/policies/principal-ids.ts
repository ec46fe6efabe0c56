// AWS binds a policy or grant to the unique ids of the users and roles that it names.
import { localizeArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { list, optional, text, tuple } from '../../protocol/schema.js';
import { parsePrincipal, readPrincipal, withoutPath, type Principal } from '../principal.js';
import type { Identities } from './identities.js';
import type { PolicyDocument } from './policy-document.js';
import { indexStatements } from './policy-index.js';

/** The principals that existed when a policy or grant was saved. All others match by name. */
export type PrincipalIds = readonly [arn: string, id: string][];

export const principalIdsSchema = optional(
  list(tuple(text({ max: 2_048 }), text({ max: 256 })), { max: LIMITS.policy_principal_ids_max }),
);

export const listPrincipals = ({ statements }: PolicyDocument): string[] => [
  ...new Set(statements.flatMap(({ principals }) => principals?.texts ?? [])),
];

function findCurrentId(identities: Identities, arn: string): string | undefined {
  const principal = readPrincipal(arn);
  return principal && principal.type !== 'Account' ? identities.of(principal).userId : undefined;
}

/** @returns undefined if none of the names is an existing user or role */
export function bindPrincipals(
  identities: Identities,
  names: readonly string[],
): PrincipalIds | undefined {
  const ids = [...new Set(names.map(localizeArn))].flatMap((arn): PrincipalIds => {
    const id = findCurrentId(identities, arn);
    return id === undefined ? [] : [[arn, id]];
  });
  return ids.length > 0 ? ids : undefined;
}

/** The id that `arn` is bound to, if that principal has been deleted since. */
export function findOrphanedId(
  identities: Identities,
  ids: PrincipalIds | undefined,
  arn: string,
): string | undefined {
  const [, id] = ids?.find(([bound]) => bound === localizeArn(arn)) ?? [];
  return id === undefined || id === findCurrentId(identities, arn) ? undefined : id;
}

/** Whether the caller has the name of a bound principal, but another id. This is a hot path. */
export function isRecreated(
  identities: Identities,
  ids: PrincipalIds | undefined,
  caller: Principal,
): boolean {
  if (ids === undefined || caller.type === 'Account') return false;
  const { names = caller.names, userId = '' } = identities.of(caller);
  // a session's id begins with that of its role
  return ids.some(([arn, id]) => names.includes(arn) && !userId.startsWith(id));
}

/** The new ARN of the user that `arn` is bound to, if that user has been renamed since. */
export function findRenamed(
  identities: Identities,
  ids: PrincipalIds | undefined,
  arn: string,
): string | undefined {
  const id = findOrphanedId(identities, ids, arn);
  return id && identities.findUserArn?.(parsePrincipal(arn).account, id);
}

/** Whether the caller has the id of a bound user, but another name. This is a hot path. */
export function isRenamed(identities: Identities, ids: PrincipalIds, caller: Principal): boolean {
  if (caller.type !== 'User') return false;
  const { userId } = identities.of(caller);
  return ids.some(([arn, id]) => id === userId && arn !== caller.arn);
}

/** How AWS names a bound principal today: a renamed one by its new ARN, a deleted one by its id. */
export const resolvePrincipal = (
  identities: Identities,
  ids: PrincipalIds | undefined,
  arn: string,
): string => findRenamed(identities, ids, arn) ?? findOrphanedId(identities, ids, arn) ?? arn;

/** The policy as AWS applies it: it follows renamed users, and deleted principals match nobody. */
export function resolvePolicy(
  identities: Identities,
  ids: PrincipalIds | undefined,
  document: PolicyDocument,
): PolicyDocument {
  const resolve = (arn: string): string => resolvePrincipal(identities, ids, arn);
  const statements = document.statements.map((statement) => {
    const { principals } = statement;
    if (!principals) return statement;
    const resolved = [...principals.arns].map(resolve);
    const [arns, pathless] = [new Set(resolved), new Set(resolved.map(withoutPath))];
    const texts = principals.texts.map(resolve);
    return { ...statement, principals: { ...principals, arns, pathless, texts } };
  });
  return { statements, index: indexStatements(statements) };
}
