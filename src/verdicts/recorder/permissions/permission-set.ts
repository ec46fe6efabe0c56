import { LIMITS } from '../../../core/limits.js';
import type { PermissionUse } from '../../../protocol/keyspan/role-actions.js';

/** The fields that tell the permissions of a record apart. */
export type Permission = Omit<PermissionUse, 'contextKeys' | 'hasSucceeded'>;

/** One request's use of a permission. */
export interface Use {
  readonly permission: Permission;
  /** the names in the request's encryption context */
  readonly contextKeys: readonly string[] | undefined;
}

interface Entry {
  readonly permission: Permission;
  /** what the record says about all uses so far */
  merged: PermissionUse;
}

/** Searching a longer list would cost more than the JSON that it saves. */
const RECENT_PER_RESOURCE_MAX = 8;

/** The distinct permissions of a record. */
export class PermissionSet {
  /** by the permission's JSON */
  readonly #entries = new Map<string, Entry>();
  /**
   * Recently used entries, by resource. Most requests repeat one of them, and
   * comparing is much cheaper than copying and serializing, which slows `encrypt` by a sixth.
   */
  readonly #recent = new Map<string, Entry[]>();
  #bytes = 0;
  #isTruncated = false;

  /** whether a permission was left out because the set is full */
  get isTruncated(): boolean {
    return this.#isTruncated;
  }

  list(): PermissionUse[] {
    return Array.from(this.#entries.values(), (entry) => entry.merged);
  }

  /** @returns the permission, if it is new or has changed */
  add(use: Use, { hasSucceeded }: { hasSucceeded: boolean }): PermissionUse | undefined {
    const { permission, contextKeys } = use;
    const entry = this.#find(permission);
    if (!entry) return this.#insert(permission, { ...permission, contextKeys, hasSucceeded });
    const known = entry.merged;
    // only the names that every request had are of interest
    const common = known.contextKeys?.filter((name) => contextKeys?.includes(name));
    const hasSameNames = common?.length === known.contextKeys?.length;
    if (hasSameNames && (known.hasSucceeded || !hasSucceeded)) return undefined;
    entry.merged = {
      ...known,
      contextKeys: common,
      hasSucceeded: known.hasSucceeded || hasSucceeded,
    };
    return entry.merged;
  }

  #find(permission: Permission): Entry | undefined {
    const recent = this.#recent.get(permission.resource) ?? [];
    const repeated = recent.find((entry) => isSameData(entry.permission, permission));
    if (repeated) return repeated;
    const entry = this.#entries.get(JSON.stringify(permission));
    if (!entry) return undefined;
    this.#recent.set(permission.resource, [entry, ...recent].slice(0, RECENT_PER_RESOURCE_MAX));
    return entry;
  }

  #insert(permission: Permission, use: PermissionUse): PermissionUse | undefined {
    const bytes = this.#bytes + Buffer.byteLength(JSON.stringify(use));
    const isFull =
      this.#entries.size >= LIMITS.recorded_permissions_max ||
      bytes > LIMITS.recorded_permissions_max_bytes;
    this.#isTruncated ||= isFull;
    if (isFull) return undefined;
    this.#bytes = bytes;
    this.#entries.set(JSON.stringify(permission), { permission, merged: use });
    return use;
  }
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

/** Compares JSON values, including the order of fields. */
function isSameData(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (Array.isArray(left) && Array.isArray(right)) {
    return left.length === right.length && left.every((item, at) => isSameData(item, right[at]));
  }
  if (!isObject(left) || !isObject(right)) return false;
  return (
    isSameData(Object.values(left), Object.values(right)) &&
    isSameData(Object.keys(left), Object.keys(right))
  );
}
