import type { Compare, Write } from '../../core/commit.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Entry, Store } from '../../store/store.js';
import { encodeValue } from '../../store/value.js';

export type RecordStore = Pick<Store, 'get' | 'range' | 'commit' | 'watch'>;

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

/** Reads all entries under a prefix, page by page. */
export async function* scan(store: RecordStore, prefix: string, from = ''): AsyncGenerator<Entry> {
  for (let after: string | undefined = from; after !== undefined;) {
    const { entries, more } = await store.range(prefix, { after });
    yield* entries;
    after = more ? entries.at(-1)?.key : undefined;
  }
}

export const put = (key: string, record: object): Write => ({
  op: 'put',
  key,
  value: encodeValue(1, record),
});

export const remove = (key: string): Write => ({ op: 'delete', key });

/** Requires that the entry is still as it was read, or still absent. */
export const unchanged = (key: string, read?: { readonly modRevision: number }): Compare => ({
  key,
  modRevision: read?.modRevision ?? null,
});

/** Deletes any number of entries, in commits that every store accepts. */
export async function removeAll(store: RecordStore, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += LIMITS.store_commit_writes_max) {
    const writes = keys.slice(at, at + LIMITS.store_commit_writes_max).map(remove);
    await store.commit({ compares: [], writes });
  }
}
