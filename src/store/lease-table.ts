import { randomBytes } from 'node:crypto';
import { assert } from '../core/assert.js';
import type { CommitPart } from '../core/commit.js';
import { KeyspanError } from '../core/errors.js';
import type { StoreSession } from './store.js';

interface Lease {
  readonly id: string;
  readonly ttlMs: number;
  readonly lost: AbortController;
  readonly timer: NodeJS.Timeout;
  /** when the lease expires unless it is renewed, in monotonic time */
  deadline: number;
  ended: boolean;
}

/**
 * The sessions of an embedded store. The holder and the store are in one process, so a lease
 * expires only if the whole process was suspended for longer than its TTL. Others may then assume
 * that the holder is gone, so it must not continue as if nothing had happened.
 */
export class LeaseTable {
  readonly #now: () => number;
  readonly #deleteEntries: (lease: string) => Promise<unknown>;
  readonly #leases = new Map<string, Lease>();
  #closed = false;

  constructor(options: {
    now: () => number;
    /** deletes the entries of the lease, in one revision */
    deleteEntries: (lease: string) => Promise<unknown>;
  }) {
    this.#now = options.now;
    this.#deleteEntries = options.deleteEntries;
  }

  /** Opens a session and keeps it alive. */
  open(ttlMs: number): StoreSession {
    assert(ttlMs > 0, 'a lease has a positive TTL');
    const lease: Lease = {
      id: randomBytes(16).toString('hex'),
      ttlMs,
      lost: new AbortController(),
      timer: setInterval(() => this.#renew(lease), Math.max(1, ttlMs / 3)).unref(),
      deadline: this.#now() + ttlMs,
      ended: false,
    };
    this.#leases.set(lease.id, lease);
    return {
      id: lease.id,
      lost: lease.lost.signal,
      get validUntil() {
        return lease.ended ? -Infinity : lease.deadline;
      },
      [Symbol.asyncDispose]: () => this.#release(lease),
    };
  }

  /** @throws StoreSessionLost if the commit uses a lease that has expired or was released */
  check(part: CommitPart): void {
    for (const write of part.writes) {
      if (write.op !== 'put' || write.lease === undefined) continue;
      const lease = this.#leases.get(write.lease);
      if (lease && !lease.ended && this.#now() >= lease.deadline) this.#expire(lease);
      if (!lease || lease.ended) throw new KeyspanError('StoreSessionLost');
    }
  }

  #renew(lease: Lease): void {
    const now = this.#now();
    if (lease.ended || now >= lease.deadline) this.#expire(lease);
    else lease.deadline = now + lease.ttlMs;
  }

  #expire(lease: Lease): void {
    lease.ended = true;
    lease.lost.abort(new KeyspanError('StoreSessionLost'));
    // this fails only when the store does; the timer then retries
    this.#deleteEntries(lease.id).then(
      () => this.#forget(lease),
      () => undefined,
    );
  }

  async #release(lease: Lease): Promise<void> {
    if (lease.ended || this.#closed) return;
    lease.ended = true;
    await this.#deleteEntries(lease.id);
    this.#forget(lease);
  }

  #forget(lease: Lease): void {
    clearInterval(lease.timer);
    this.#leases.delete(lease.id);
  }

  /** Ends all sessions, because the store is closing. */
  close(): void {
    this.#closed = true;
    for (const lease of this.#leases.values()) {
      clearInterval(lease.timer);
      if (!lease.ended) lease.lost.abort(new KeyspanError('StoreSessionLost'));
      lease.ended = true;
    }
    this.#leases.clear();
  }
}
