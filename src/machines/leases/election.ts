import { pause } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { isHomeLost } from '../../core/files/home-guard.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store, StoreSession } from '../../store/store.js';
import { MACHINE_ID } from '../records/records.js';
import type { Roster } from '../records/roster.js';
import type { ReadLease } from './read-lease.js';
import { Term } from './term.js';

export interface ElectionOptions {
  readonly store: Store;
  readonly roster: Roster;
  readonly lease: ReadLease;
  readonly machine: string;
  /** does the leader's work until the term ends, and has stopped all of it when it returns */
  readonly lead: (term: Term) => Promise<void>;
  readonly log: Logger;
}

/** Makes this machine the leader whenever there is none. The leader's key ends with its lease. */
export class Election implements AsyncDisposable {
  readonly #options: ElectionOptions;
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;
  #term: Term | undefined;

  constructor(options: ElectionOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    const { roster, lease, log } = this.#options;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        const { session } = lease;
        if (session && !roster.leader && !isHomeLost()) await this.#stand(session);
        else await roster.changes.wait(LIMITS.peer_ping_interval_ms);
      } catch (error) {
        const isLost = isKeyspanError(error, 'StoreConflict');
        if (!isLost) log.warn({ err: error }, 'this machine could not lead');
        await pause(isLost ? LIMITS.machine_retry_ms : LIMITS.leader_backoff_ms, signal);
      }
    }
  }

  async #stand(session: StoreSession): Promise<void> {
    const { store, machine, lead, log } = this.#options;
    const key = KEYSPACE.machineLeader;
    const number = await store.commit({
      compares: [{ key, modRevision: null }],
      writes: [{ op: 'put', key, value: MACHINE_ID.encode({ machine }), lease: session.id }],
    });
    const term = await Term.begin(store, session, number).catch(async (error: unknown) => {
      // the leader's key ends with the lease
      await session[Symbol.asyncDispose]();
      throw error;
    });
    this.#term = term;
    log.info({ term: number }, 'this machine is the leader');
    try {
      if (!this.#closing.signal.aborted) await lead(term);
    } finally {
      log.info({ term: number }, 'this machine is no longer the leader');
      await term.resign();
    }
    // a machine that resigned lets another one win
    if (!session.lost.aborted) await pause(LIMITS.leader_backoff_ms, this.#closing.signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    this.#term?.ending.abort();
    this.#options.roster.changes.notify();
    await this.#running;
  }
}
