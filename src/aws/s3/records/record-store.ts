import type { CommitPart, Compare, Write } from '../../../core/commit.js';
import { deadlineIn, within } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import { divideWrites } from '../../../store/conditional-commit.js';
import type { Entry, Store } from '../../../store/store.js';
import { encodeValue } from '../../../store/value.js';
import type { Encryption } from './schemas.js';

export interface RecordStore extends Pick<Store, 'get' | 'range' | 'watch'> {
  /** @param encryption of a data key that the commit stores; `RestoreGate` checks its KMS key */
  commit(part: CommitPart, encryption?: Encryption): Promise<number>;
}

/** Gives each call of the store a deadline, because a request that streams data can have none. */
export function withDeadlines(store: RecordStore): RecordStore {
  const limit = <T>(call: Promise<T>): Promise<T> =>
    within(call, deadlineIn(LIMITS.request_timeout_ms), 'the store');
  return {
    get: (key) => limit(store.get(key)),
    range: (prefix, options) => limit(store.range(prefix, options)),
    commit: (part) => limit(store.commit(part)),
    watch: (prefix, revision) => limit(store.watch(prefix, revision)),
  };
}

/** Decodes each entry only once. A store returns the same object while it has it in memory. */
export function decodeOnce<T>(decode: (entry: Entry) => T): (entry: Entry) => T {
  const decoded = new WeakMap<Entry, T>();
  return (entry) => {
    const value = decoded.get(entry) ?? decode(entry);
    decoded.set(entry, value);
    return value;
  };
}

/** @param version of the format; it replaces that of a record that was read */
export const put = (key: string, record: object, version = 1): Write => ({
  op: 'put',
  key,
  value: encodeValue(version, { ...record, v: version }),
});

export const remove = (key: string): Write => ({ op: 'delete', key });

/** Requires that the entry is still as it was read, or still absent. */
export const unchanged = (key: string, read?: { readonly modRevision: number }): Compare => ({
  key,
  modRevision: read?.modRevision ?? null,
});

/** Deletes any number of entries, in commits that every store accepts. */
export async function removeAll(store: RecordStore, keys: readonly string[]): Promise<void> {
  for (const part of divideWrites(keys.map(remove))) await store.commit(part);
}

/** Runs a commit that leaves these files without a record. */
export type DropFiles = <T>(files: readonly string[], commit: () => Promise<T>) => Promise<T>;

/** For records that have no files. */
export const commitOnly: DropFiles = (_files, commit) => commit();
