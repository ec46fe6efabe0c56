// The policies that an installation's callers have used. Pure.
import type { PermissionUse } from '../protocol/keyspan/role-actions.js';
import { buildPolicy, groupBy, nameUses } from './learned-policy.js';

export const isRoot = (arn: string): boolean => arn.endsWith(':root');

/** The roots come first and count as one, because clients with made-up keys act as them. */
export const listUsedPolicies = (all: readonly PermissionUse[]) =>
  groupBy(nameUses([all]), ({ holder }) => (isRoot(holder) ? '' : holder)).map((uses) => {
    const needed = uses.filter(({ source }) => source !== 'resource');
    const holder = isRoot(uses[0].holder) ? 'root' : uses[0].holder;
    return { holder, uses, needed, policy: buildPolicy(needed) };
  });
