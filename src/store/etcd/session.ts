import { monotonic } from '../../core/clock.js';
import { deadlineIn, pause, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { StoreSession } from '../store.js';
import type { Connection, Send } from './connection.js';
import { TransientFailure } from './failures.js';
import type { Feed } from './feed.js';
import type { Layout } from './layout.js';

export interface SessionOptions {
  readonly connection: Connection;
  readonly layout: Layout;
  readonly feed: Feed;
  /** a linearizable read of one key, which also checks that etcd has not gone back in time */
  readonly confirm: (send: Send, key: Buffer) => Promise<Confirmation>;
  readonly onEnd: (session: EtcdSession) => void;
}

export interface Confirmation {
  readonly exists: boolean;
  readonly revision: number;
  readonly raftTerm: string;
}

/** So that most of the TTL is left to outlast an election. */
const RENEWALS_PER_TTL = 10;

/**
 * An etcd lease. Each one owns a key, which lets a linearizable read confirm it: old versions of
 * etcd, and a leader that does not yet know that it was deposed, renew leases that are gone.
 */
export class EtcdSession implements StoreSession {
  readonly id: string;
  readonly #options: SessionOptions;
  readonly #ttlMs: number;
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  #validUntil = -Infinity;

  private constructor(options: SessionOptions, id: string, ttlMs: number) {
    this.id = id;
    this.#options = options;
    this.#ttlMs = ttlMs;
  }

  /** @throws StoreUnavailable, StoreFull, StoreSessionLost, StoreClosed */
  static async open(options: SessionOptions, ttlMs: number): Promise<EtcdSession> {
    const { connection, layout, feed } = options;
    const deadline = deadlineIn(connection.timeoutMs);
    const lease = await connection.call('LeaseGrant', { ttl: Math.ceil(ttlMs / 1_000) }, deadline);
    const put = { key: layout.session(lease.id), lease: lease.id };
    feed.announce(Number((await connection.call('Put', put, deadline)).header.revision));
    // etcd may grant more, but others wait for a silent holder only as long as it has asked for
    const session = new EtcdSession(options, lease.id, ttlMs);
    await session.#renew(deadline);
    session.lost.throwIfAborted();
    void session.#keepAlive();
    return session;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  get validUntil(): Deadline {
    return this.#ended.signal.aborted ? -Infinity : this.#validUntil;
  }

  /** Ends the session without revoking its lease, which then expires. */
  lose(): void {
    if (this.#end()) this.#lost.abort(new KeyspanError('StoreSessionLost'));
  }

  /** Revokes the lease. If etcd does not answer soon, it expires instead. */
  async revoke(): Promise<void> {
    const { connection, feed } = this.#options;
    const deadline = deadlineIn(LIMITS.etcd_revoke_ms);
    try {
      const { header } = await connection.call('LeaseRevoke', { id: this.id }, deadline);
      feed.announce(Number(header.revision));
    } catch {
      // it has expired, or will
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#end()) await this.revoke();
  }

  /** @returns false if it had already ended */
  #end(): boolean {
    if (this.#ended.signal.aborted) return false;
    this.#ended.abort();
    this.#options.onEnd(this);
    return true;
  }

  async #keepAlive(): Promise<void> {
    const ended = AbortSignal.any([this.#ended.signal, this.#options.connection.closed]);
    for (;;) {
      await pause(this.#ttlMs / RENEWALS_PER_TTL, ended);
      if (ended.aborted) return;
      // after a failure `validUntil` stays as it is, and the next round tries again
      await this.#renew(deadlineIn(this.#ttlMs)).catch(() => undefined);
    }
  }

  async #renew(deadline: Deadline): Promise<void> {
    const { connection, feed } = this.#options;
    const renewal = await connection.persist((send) => this.#attempt(send), deadline);
    if (!renewal) return this.lose();
    // a process whose watch is stuck must not keep its lease, so this waits longer than the TTL
    if (!(await feed.reach(renewal.revision, deadlineIn(2 * this.#ttlMs)))) return this.lose();
    this.#validUntil = renewal.sentAt + this.#ttlMs;
  }

  /** @returns undefined if the lease is gone */
  async #attempt(send: Send): Promise<{ sentAt: number; revision: number } | undefined> {
    const { layout, confirm } = this.#options;
    const sentAt = monotonic();
    const { ttl, header } = await send('LeaseKeepAlive', { id: this.id });
    const { exists, revision, raftTerm } = await confirm(send, layout.session(this.id));
    if (!exists || Number(ttl) <= 0) return undefined;
    if (raftTerm === header.raftTerm) return { sentAt, revision };
    throw new TransientFailure('etcd has elected a leader', { mayHaveApplied: false });
  }
}
