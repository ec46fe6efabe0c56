// The policies that an installation's callers have used. Pure.
import type { PermissionUse } from '../../protocol/keyspan/role-actions.js';
import { buildPolicy, groupByJson, nameUses } from './learned-policy.js';
import { listKeyStatements, listUnknowns, reviewPolicy } from './policy-remarks.js';

export const isRoot = (arn: string): boolean => arn.endsWith(':root');

/** The roots come first and count as one, because clients with made-up keys act as them. */
export const listUsedPolicies = (all: readonly PermissionUse[]) =>
  groupByJson(nameUses([all]), ({ holder }) => (isRoot(holder) ? '' : holder)).map((uses) => {
    const needed = uses.filter(({ source }) => source !== 'resource');
    const holder = isRoot(uses[0].holder) ? 'root' : uses[0].holder;
    return { holder, uses, needed, policy: buildPolicy(needed) };
  });

type UsedPolicy = ReturnType<typeof listUsedPolicies>[number];

export const NOT_PROVED =
  'This policy was not proved by a replay. Names that differ from run to run are taken literally.';
const LEFT_OUT = "The policy leaves out what a grant or a resource's own policy has allowed.";

export function listPolicyRemarks(
  { holder, uses, needed, policy }: UsedPolicy,
  run: { readonly hasUploads: boolean },
): string[] {
  const principal = holder === 'root' ? uses[0].holder.replace(/[^:]+$/, 'role/YOUR-ROLE') : holder;
  return [
    ...listKeyStatements(uses, principal),
    ...reviewPolicy(policy, needed),
    ...listUnknowns(uses, run),
    ...(needed.length < uses.length ? [LEFT_OUT] : []),
  ];
}
