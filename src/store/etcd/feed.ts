import { monotonic } from '../../core/clock.js';
import { hasPassed, pause, remainingMs, type Deadline } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';
import { Condition } from '../../core/tasks/condition.js';
import type { Connection } from './connection.js';
import type { Layout } from './layout.js';
import type { EtcdEvent, WatchResponse } from './protocol.js';

const patienceMs = backoff({
  firstMs: LIMITS.etcd_watch_stall_ms,
  maxMs: LIMITS.etcd_attempt_max_ms,
});

export interface FeedOptions {
  readonly connection: Connection;
  readonly layout: Layout;
  /** the feed begins after this revision */
  readonly revision: number;
  /** called with each revision that changed one of the installation's keys, in order */
  readonly onRevision: (revision: number, events: readonly EtcdEvent[]) => void;
  /** called when changes cannot be delivered, as after a compaction; returns where to continue */
  readonly skipAhead: () => Promise<number>;
}

type Next = 'resume' | 'skip';

/**
 * The one etcd watch over all keys of an installation. It resumes after every failure from the last
 * event, and never relies on etcd's progress reports, which overtake events in old versions. All
 * revisions here are etcd's own.
 */
export class Feed {
  readonly #options: FeedOptions;
  readonly #advanced = new Condition();
  #revision: number;
  /** the newest revision that a reader may wait for */
  #wanted = 0;
  /** the newest revision that is known to have an event for this feed */
  #announced = 0;
  #isPursuing = false;
  /** ends the current watch; the next one resumes, or skips to the present */
  #end: (next: Next) => void = () => undefined;

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#revision = options.revision;
    options.connection.closed.addEventListener('abort', () => {
      this.#end('resume');
      this.#advanced.notify();
    });
    void this.#follow();
  }

  get revision(): number {
    return this.#revision;
  }

  /** Makes sure that the feed reaches a revision, which may be that of somebody else's write. */
  expect(revision: number): void {
    this.#wanted = Math.max(this.#wanted, revision);
    if (this.#revision < this.#wanted && !this.#isPursuing) void this.#pursue();
  }

  /** Like `expect`, for a revision that wrote one of the installation's keys. */
  announce(revision: number): void {
    this.#announced = Math.max(this.#announced, revision);
    this.expect(revision);
  }

  /** @returns whether the feed reached the revision before the deadline */
  async reach(revision: number, deadline: Deadline): Promise<boolean> {
    this.expect(revision);
    while (this.#revision < revision) {
      if (hasPassed(deadline) || this.#options.connection.closed.aborted) return false;
      await this.#advanced.wait(remainingMs(deadline));
    }
    return true;
  }

  async #follow(): Promise<void> {
    const { connection, skipAhead } = this.#options;
    while (!connection.closed.aborted) {
      if ((await this.#watch()) === 'skip') {
        // if this fails, the next watch is refused too and leads here again
        this.#revision = await skipAhead().catch(() => this.#revision);
        this.#advanced.notify();
      }
      await pause(LIMITS.etcd_retry_ms, connection.closed);
    }
  }

  #watch(): Promise<Next> {
    const { connection, layout } = this.#options;
    const { endpoint } = connection;
    // etcd before 3.4.36 and 3.5.18 silently drops the deletions of a first revision at which it
    // was compacted, so the watch begins with a revision that is already known
    const stream = endpoint.watch({ create: { ...layout.all, startRevision: this.#revision } });
    return new Promise((resolve) => {
      let isOpen = true;
      const end = (next: Next): void => {
        if (isOpen && next === 'resume') connection.leave(endpoint);
        isOpen = false;
        stream.cancel();
        resolve(next);
      };
      this.#end = end;
      stream.on('error', () => end('resume')).on('end', () => end('resume'));
      stream.on('data', ({ events, canceled, compactRevision }: WatchResponse) => {
        if (compactRevision !== '0') end('skip');
        else if (canceled) end('resume');
        else if (isOpen) this.#deliver(events);
      });
    });
  }

  /** One answer holds whole revisions. Its header may be ahead of its events, so it is ignored. */
  #deliver(all: readonly EtcdEvent[]): void {
    const events = all.filter(({ kv }) => Number(kv.modRevision) > this.#revision);
    let first = 0;
    for (const [at, { kv }] of events.entries()) {
      if (events[at + 1]?.kv.modRevision === kv.modRevision) continue;
      this.#revision = Number(kv.modRevision);
      this.#options.onRevision(this.#revision, events.slice(first, at + 1));
      first = at + 1;
    }
    this.#advanced.notify();
  }

  /** Prompts a feed that has no reason to advance, and reopens one that should have. */
  async #pursue(): Promise<void> {
    const { closed } = this.#options.connection;
    this.#isPursuing = true;
    let [since, stalls] = [monotonic(), 0];
    while (this.#revision < this.#wanted && !closed.aborted) {
      const before = this.#revision;
      await pause(LIMITS.etcd_progress_ms, closed);
      if (this.#revision > before) {
        [since, stalls] = [monotonic(), 0];
      } else if (this.#announced <= before) {
        await this.#prompt();
        since = monotonic();
      } else if (hasPassed(since + patienceMs(stalls))) {
        this.#end('resume');
        [since, stalls] = [monotonic(), stalls + 1];
      }
    }
    this.#isPursuing = false;
  }

  /** Writes a key of our own, whose event carries the feed past other tenants' revisions. */
  async #prompt(): Promise<void> {
    const { connection, layout } = this.#options;
    try {
      const { header } = await connection.call('Put', { key: layout.progress });
      this.announce(Number(header.revision));
    } catch (error) {
      // a full etcd accepts no write, so the only way past the gap is to read everything again
      this.#end(isKeyspanError(error, 'StoreFull') ? 'skip' : 'resume');
      await pause(LIMITS.etcd_watch_stall_ms, connection.closed);
    }
  }
}
