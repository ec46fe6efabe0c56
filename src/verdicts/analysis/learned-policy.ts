// Builds an IAM policy from the permissions that a command has used. Pure.
import type { PolicyCondition } from '../../protocol/aws/policy-explanation.js';
import type { PermissionUse } from '../../protocol/keyspan/role-actions.js';
import { ResourceNames, type ResourceName } from './resource-names.js';

export type NamedUse = PermissionUse & ResourceName;

export interface LearnedPolicy {
  readonly Version: '2012-10-17';
  readonly Statement: readonly {
    readonly Effect: 'Allow';
    readonly Action: readonly string[];
    readonly Resource: string | readonly string[];
    readonly Condition?: PolicyCondition | undefined;
  }[];
}

/** One action on one resource. */
interface Permission {
  readonly action: string;
  readonly Resource: string;
  readonly Condition: PolicyCondition | undefined;
}

type Group<T> = readonly [T, ...T[]];

export function nameUses(
  runs: readonly (readonly PermissionUse[])[],
  now = new Date(),
): NamedUse[] {
  const names = new ResourceNames(runs, now);
  return runs.flat().map((use) => ({ ...use, ...names.name(use) }));
}

/** Groups items whose keys have the same JSON. The order does not depend on that of the items. */
export function groupByJson<T>(items: readonly T[], toKey: (item: T) => unknown): Group<T>[] {
  const groups = Map.groupBy(items, (item) => JSON.stringify(toKey(item)));
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group as [T, ...T[]]);
}

export const listActions = (uses: readonly { readonly action: string }[]): string[] =>
  [...new Set(uses.map(({ action }) => action))].sort();

export function buildPolicy(uses: readonly NamedUse[]): LearnedPolicy {
  const needed = uses.filter(({ isOptional }) => !isOptional);
  const all = groupByJson(needed, (use) => [
    use.action,
    use.Resource,
    use.Condition,
    use.condition,
  ]).map(toPermission);
  const permissions = removeCovered(all);
  const byResource = groupByJson(permissions, (one) => [one.Resource, one.Condition]).map(
    (group) => ({
      ...group[0],
      Action: listActions(group),
    }),
  );
  const Statement = groupByJson(byResource, (one) => [one.Action, one.Condition]).map((group) => {
    const [{ Action, Resource: only, Condition }] = group;
    const Resource = group.length === 1 ? only : group.map((one) => one.Resource);
    return { Effect: 'Allow', Action, Resource, Condition } as const;
  });
  return { Version: '2012-10-17', Statement };
}

function toPermission(uses: Group<NamedUse>): Permission {
  const [{ action, Resource, Condition, condition, viaService }] = uses;
  const isViaS3 =
    viaService?.startsWith('s3.') && uses.every((one) => one.viaService === viaService);
  const via =
    isViaS3 && viaService ? { StringEquals: { 'kms:ViaService': viaService } } : undefined;
  return { action, Resource, Condition: joinConditions([Condition, via, condition]) };
}

function joinConditions(
  all: readonly (PolicyCondition | undefined)[],
): PolicyCondition | undefined {
  const joined: Record<string, PolicyCondition[string]> = {};
  for (const [operator, keys] of all.flatMap((one) => Object.entries(one ?? {}))) {
    joined[operator] = { ...joined[operator], ...keys };
  }
  return Object.keys(joined).length > 0 ? joined : undefined;
}

/** Removes the permissions that another includes, because it has a wildcard and no condition. */
function removeCovered(all: readonly Permission[]): Permission[] {
  const wide = new Map(
    all
      .filter(({ Resource, Condition }) => !Condition && Resource.endsWith('*'))
      .map((one) => [`${one.action} ${one.Resource.slice(0, -1)}`, one]),
  );
  const lengths = [...new Set([...wide.keys()].map((start) => start.length))];
  return all.filter((one) => {
    const name = `${one.action} ${one.Resource}`;
    return lengths.every((length) => (wide.get(name.slice(0, length)) ?? one) === one);
  });
}
