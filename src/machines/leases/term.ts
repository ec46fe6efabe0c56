import type { CommitPart, Compare, Put } from '../../core/commit.js';
import { hasPassed } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { requireHomeNotLost } from '../../core/files/home-guard.js';
import { checkPart } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Range, Store, StoreSession } from '../../store/store.js';
import { encodeValue } from '../../store/value.js';
import { withCommit } from './stores.js';

const NOTE_COMMIT: Put = { op: 'put', key: KEYSPACE.machineLastCommit, value: encodeValue(1, {}) };

/** One period in which this machine is the leader. It fences all of the leader's commits. */
export class Term {
  /** the revision of the leader's key */
  readonly number: number;
  /** Its commits succeed only while the leader's key is unchanged. */
  readonly store: Store;
  /** aborted when the term is over; abort it to resign */
  readonly ending = new AbortController();
  readonly #session: StoreSession;
  readonly #commits = new Set<Promise<unknown>>();
  readonly #unfenced: Store;
  /** the revision of the last commit of any leader */
  #lastCommit: number;
  #isOver = false;

  /** @param number the revision at which this machine has written the leader's key */
  static async begin(store: Store, session: StoreSession, number: number): Promise<Term> {
    const lastCommit = (await store.get(KEYSPACE.machineLastCommit))?.modRevision ?? number;
    return new Term(store, session, { number, lastCommit });
  }

  private constructor(
    store: Store,
    session: StoreSession,
    { number, lastCommit }: { readonly number: number; readonly lastCommit: number },
  ) {
    this.number = number;
    this.#lastCommit = lastCommit;
    this.#session = session;
    this.#unfenced = store;
    this.store = {
      ...withCommit(store, (part) => this.#commit(part)),
      range: (...range) => this.#range(...range),
      // leases and elections must not make an old copy look new (cluster/keys/store-age.ts)
      openedAt: lastCommit,
      lastCommit: () => this.#lastCommit,
    };
    const { signal } = this.ending;
    session.lost.addEventListener('abort', () => this.ending.abort(), { signal });
    const timer = setInterval(() => this.isValid, LIMITS.peer_ping_interval_ms);
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  /** While this is true, no other machine can have been elected. It never becomes true again. */
  get isValid(): boolean {
    if (!this.#isOver && hasPassed(this.#session.validUntil)) {
      // commits may have failed meanwhile, and only a new start cleans up after them
      this.#isOver = true;
      queueMicrotask(() => this.ending.abort());
    }
    return !this.#isOver;
  }

  /** The newest revision that a request so far can have written or seen. */
  async newestRevision(): Promise<number> {
    // a cache can show a commit before the commit returns
    await Promise.allSettled(this.#commits);
    return Math.max(this.number, this.#lastCommit);
  }

  /** Lets the other machines elect a leader at once. */
  async resign(): Promise<void> {
    this.#isOver = true;
    this.ending.abort();
    const writes = [{ op: 'delete', key: KEYSPACE.machineLeader }] as const;
    try {
      if (!this.#session.lost.aborted)
        await this.#unfenced.commit({ compares: [], writes, fence: this.#fence });
    } catch (error) {
      if (isKeyspanError(error, 'StoreFenced')) return;
      // the key must not outlive the term, so give up the lease that it belongs to
      await this.#session[Symbol.asyncDispose]();
    }
  }

  /**
   * Files in the shared directory are deleted if a scan finds no record of them. A deposed leader
   * must not finish such a scan, because its successor may be writing the files.
   */
  async #range(...range: Parameters<Store['range']>): Promise<Range> {
    const found = await this.#unfenced.range(...range);
    if (!this.isValid) throw new KeyspanError('StoreFenced');
    return found;
  }

  get #fence(): Compare {
    return { key: KEYSPACE.machineLeader, modRevision: this.number };
  }

  async #commit(part: CommitPart): Promise<number> {
    if (!this.isValid) throw new KeyspanError('StoreFenced');
    const isChange = part.writes.length > 0;
    if (isChange) requireHomeNotLost();
    checkPart(part);
    // etcd has room for one write beyond the store's limit
    const noted = isChange
      ? { ...part, writes: [...part.writes, NOTE_COMMIT], isBulk: true }
      : part;
    const commit = this.#unfenced.commit({ ...noted, fence: this.#fence }).then((revision) => {
      if (isChange) this.#lastCommit = Math.max(this.#lastCommit, revision);
      return revision;
    });
    this.#commits.add(commit);
    try {
      return await commit;
    } catch (error) {
      if (isKeyspanError(error, 'StoreFenced')) this.ending.abort();
      throw error;
    } finally {
      this.#commits.delete(commit);
    }
  }
}
