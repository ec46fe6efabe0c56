import type { CommitPart, Write } from '../../core/commit.js';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { parseStoreUrl } from '../../core/text/store-url.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { checkKey, checkPart, checkPrefix } from '../conditional-commit.js';
import { History } from '../history.js';
import { compareKeys, pageSize } from '../key-order.js';
import type { Entry, Range, RangeOptions, SessionStore, StoreSession, Watch } from '../store.js';
import { compactIfAlone } from './compaction.js';
import { Connection, type Send } from './connection.js';
import { Feed } from './feed.js';
import { IdentityKey, type IdentityEntry } from './identity.js';
import { Layout, prefixRange, successor, type Transaction } from './layout.js';
import { Markers } from './markers.js';
import type { Calls, EtcdEvent } from './protocol.js';
import { readRecords } from './records.js';
import { EtcdSession, type Confirmation } from './session.js';
import { Transactions } from './transactions.js';

export interface EtcdOptions {
  readonly url: string;
  /** the id of the store that etcd must hold under the URL's name */
  readonly id: string;
  /** creates the store if the name is unused */
  readonly create?: boolean;
  /** the token of this home's moves; opening the store ends a move that was interrupted */
  readonly move?: string;
  /** tests replace `store_call_timeout_ms` and `store_history_max` with these */
  readonly timeoutMs?: number;
  readonly compactEvery?: number;
}

interface Opened {
  readonly connection: Connection;
  readonly layout: Layout;
  readonly identityKey: IdentityKey;
  readonly identity: IdentityEntry;
  readonly revision: number;
  readonly compactEvery: number;
}

/** A store in etcd, which several processes can share (src/store/DESIGN.md, "etcd"). */
export class EtcdStore implements SessionStore {
  readonly id: string;
  readonly openedAt: number;
  readonly isShared = true;
  readonly #opened: Opened;
  /** added to etcd's revisions, which only this class's private parts see */
  readonly #offset: number;
  readonly #history: History;
  readonly #feed: Feed;
  readonly #markers: Markers;
  readonly #transactions: Transactions;
  readonly #sessions = new Map<string, EtcdSession>();
  readonly #failed = new AbortController();
  readonly #commits = new Set<Promise<unknown>>();
  readonly #queue = new TaskQueue({
    concurrent: LIMITS.etcd_commits_max,
    waiting: LIMITS.etcd_commits_waiting_max,
    refusal: 'StoreUnavailable',
  });
  #closed: KeyspanError | undefined;
  #closing: Promise<void> | undefined;

  private constructor(opened: Opened) {
    const { connection, layout, identity, revision } = opened;
    this.#opened = opened;
    this.id = identity.id;
    this.#offset = identity.base - identity.createRevision;
    this.openedAt = revision + this.#offset;
    this.#history = new History({ revision: this.openedAt, max: LIMITS.etcd_history_max });
    this.#markers = new Markers(connection, layout);
    this.#transactions = new Transactions(connection, this.#markers);
    this.#feed = new Feed({
      ...opened,
      onRevision: (at, events) => this.#record(at, events),
      skipAhead: () => this.#skipAhead(),
    });
  }

  /** @throws KeyspanConfig if etcd does not hold this store, StoreUnavailable, StoreVersion */
  static async open(options: EtcdOptions): Promise<EtcdStore> {
    const url = parseStoreUrl(options.url);
    const connection = new Connection(url, options.timeoutMs);
    try {
      const identityKey = new IdentityKey(connection, url);
      const found = await identityKey.open(options);
      const { compactEvery = LIMITS.store_history_max } = options;
      const layout = new Layout(url.name);
      return new EtcdStore({ connection, layout, identityKey, compactEvery, ...found });
    } catch (error) {
      connection[Symbol.dispose]();
      throw error;
    }
  }

  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  async get(key: string): Promise<Entry | undefined> {
    checkKey(key);
    const { connection, layout } = this.#opened;
    const { kvs } = await connection.persist((send) =>
      this.#read(send, { key: layout.record(key) }),
    );
    return kvs[0] && layout.toEntry(kvs[0], this.#offset);
  }

  async range(prefix: string, options: RangeOptions = {}): Promise<Range> {
    checkPrefix(prefix);
    const { connection, layout } = this.#opened;
    const { after } = options;
    const all = prefixRange(layout.record(prefix));
    const isInside = after !== undefined && compareKeys(after, prefix) >= 0;
    const key = isInside ? successor(layout.record(after)) : all.key;
    const limit = pageSize(options);
    // etcd takes a limit of 0 for none
    const request = { ...all, key, limit: limit + 1 };
    const { kvs, header } = await connection.persist((send) => this.#read(send, request));
    const entries = kvs.slice(0, limit).map((kv) => layout.toEntry(kv, this.#offset));
    return { entries, revision: Number(header.revision) + this.#offset, more: kvs.length > limit };
  }

  async commit(part: CommitPart): Promise<number> {
    this.#assertOpen();
    checkPart(part);
    const isLost = (write: Write): boolean =>
      write.op === 'put' && write.lease !== undefined && !this.#sessions.has(write.lease);
    if (part.writes.some(isLost)) throw new KeyspanError('StoreSessionLost');
    const transaction = this.#opened.layout.toTransaction(part, this.#offset);
    const deadline = deadlineIn(this.#opened.connection.timeoutMs);
    const running = this.#queue.run(() => this.#commit(transaction, deadline));
    this.#commits.add(running);
    return await running.finally(() => this.#commits.delete(running));
  }

  async watch(prefix: string, afterRevision: number): Promise<Watch> {
    this.#assertOpen();
    checkPrefix(prefix);
    return this.#history.watch(prefix, afterRevision);
  }

  async session(ttlMs: number): Promise<StoreSession> {
    this.#assertOpen();
    const session = await EtcdSession.open(
      {
        ...this.#opened,
        feed: this.#feed,
        confirm: (send, key) => this.#confirm(send, key),
        onEnd: ({ id }) => this.#sessions.delete(id),
      },
      ttlMs,
    );
    if (this.#closed) session.lose();
    else this.#sessions.set(session.id, session);
    return session;
  }

  async compact(revision: number): Promise<void> {
    this.#assertOpen();
    this.#history.forget(revision);
    const through = Math.min(revision - this.#offset, this.#feed.revision);
    if (through > 0) await compactIfAlone(this.#opened.connection, through);
  }

  /** Closes the store. Commits that were already made still complete. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = new KeyspanError('StoreClosed');
    await Promise.allSettled(this.#commits);
    const revoked = this.#loseSessions().map((session) => session.revoke());
    this.#history.close(this.#closed);
    await Promise.allSettled([...revoked, this.#markers.revoke(deadlineIn(LIMITS.etcd_revoke_ms))]);
    this.#opened.connection[Symbol.dispose]();
  }

  /** Closes the store because what this process knows of it is no longer true. */
  #fail(reason: string): KeyspanError {
    if (this.#closed) return this.#closed;
    const { identityKey, connection } = this.#opened;
    const message = `The installation in ${identityKey.place} ${reason} while this daemon ran.`;
    this.#closed = new KeyspanError('StoreClosed', message);
    this.#failed.abort(this.#closed);
    this.#loseSessions();
    this.#history.close(this.#closed);
    connection[Symbol.dispose]();
    return this.#closed;
  }

  #loseSessions(): EtcdSession[] {
    const sessions = [...this.#sessions.values()];
    for (const session of sessions) session.lose();
    return sessions;
  }

  #assertOpen(): void {
    if (this.#closed) throw new KeyspanError('StoreClosed', this.#closed.message);
  }

  /** A linearizable read. It can never be older than what the feed had delivered before it. */
  async #read(send: Send, request: Calls['Range'][0]): Promise<Calls['Range'][1]> {
    this.#assertOpen();
    const known = this.#feed.revision;
    const response = await send('Range', request);
    const revision = Number(response.header.revision);
    if (revision < known) throw this.#fail('was restored from a snapshot or erased');
    this.#feed.expect(revision);
    return response;
  }

  async #confirm(send: Send, key: Buffer): Promise<Confirmation> {
    const { kvs, header } = await this.#read(send, { key });
    return { ...header, exists: kvs.length > 0, revision: Number(header.revision) };
  }

  async #commit(transaction: Transaction, deadline: Deadline): Promise<number> {
    if (hasPassed(deadline)) throw new KeyspanError('StoreUnavailable');
    try {
      const { result, revision } = await this.#transactions.run(transaction, deadline);
      if (result === 'fenced') throw new KeyspanError('StoreFenced');
      if (result === 'applied' && transaction.writes.length > 0) this.#feed.announce(revision);
      // as in the embedded stores, a writer finds its change, or its rival's, in its caches
      await this.#feed.reach(revision, deadline);
      if (result === 'conflict') throw new KeyspanError('StoreConflict');
      return revision + this.#offset;
    } catch (error) {
      if (isKeyspanError(error, 'StoreOutcomeUnknown')) this.#loseSessions();
      throw error;
    }
  }

  #record(revision: number, all: readonly EtcdEvent[]): void {
    const { connection, layout } = this.#opened;
    const records = all.filter(({ kv }) => layout.isRecord(kv.key));
    for (const { type, kv } of all) {
      if (layout.isRecord(kv.key)) continue;
      if (kv.key.equals(layout.identity)) return void this.#fail('was moved or erased');
      const session = type === 'DELETE' ? layout.findSession(kv.key) : undefined;
      if (session !== undefined) this.#sessions.get(session)?.lose();
    }
    // every daemon picks the same revisions, so etcd compacts once however many there are
    const step = this.#opened.compactEvery;
    const boundary = revision - (revision % step);
    if (boundary > step && this.#history.revision - this.#offset < boundary) {
      compactIfAlone(connection, boundary - step).catch(() => undefined);
    }
    const events = records.map((event) => layout.toEvent(event, this.#offset));
    this.#history.record({ revision: revision + this.#offset, events });
  }

  /** Continues at the present. The watches get all entries, so no cache is ever unreadable. */
  async #skipAhead(): Promise<number> {
    const { identity, revision } = await this.#opened.identityKey.read();
    if (identity?.modRevision !== this.#opened.identity.modRevision) {
      throw this.#fail('was moved or erased');
    }
    const { connection, layout } = this.#opened;
    const kvs = await readRecords(connection, layout, revision);
    const events = kvs.map((kv) => layout.toEvent({ type: 'PUT', kv }, this.#offset));
    this.#history.skipTo({ revision: revision + this.#offset, events });
    return revision;
  }
}
