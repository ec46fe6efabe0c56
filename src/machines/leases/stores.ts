import type { CommitPart } from '../../core/commit.js';
import type { Store } from '../../store/store.js';

/**
 * A store that reads from `store` and commits in another way. It is a new object, so its caches are
 * waited for separately. Disposing it leaves `store` open.
 */
export const withCommit = (store: Store, commit: (part: CommitPart) => Promise<number>): Store => ({
  id: store.id,
  isShared: store.isShared,
  openedAt: store.openedAt,
  commit,
  get: (key) => store.get(key),
  range: (prefix, options) => store.range(prefix, options),
  watch: (prefix, afterRevision) => store.watch(prefix, afterRevision),
  compact: (revision) => store.compact(revision),
  [Symbol.asyncDispose]: () => Promise.resolve(),
});
