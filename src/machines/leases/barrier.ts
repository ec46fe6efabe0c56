import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Method } from '../peers/messages.js';
import type { Peers } from '../peers/peers.js';
import type { Roster } from '../records/roster.js';
import type { Term } from './term.js';

/** Returns once everything that the machine serves from shows this revision. */
export const REACH: Method<number, void> = { name: 'reach' };

/** allows for clocks that run at slightly different speeds */
const LEASE_MARGIN = 1.05;

/** Holds back the leader's answers until no machine can serve from an older state. */
export class Barrier {
  readonly #term: Term;
  readonly #roster: Roster;
  readonly #peers: Pick<Peers, 'call'>;
  /** every machine is known to serve from this revision or a later one */
  #passed = 0;
  /** the latest wait, which requests for the same revision share */
  #waiting: { readonly revision: number; readonly done: Promise<void> } | undefined;

  constructor(term: Term, roster: Roster, peers: Pick<Peers, 'call'>) {
    this.#term = term;
    this.#roster = roster;
    this.#peers = peers;
  }

  /**
   * Waits until everything that the leader has committed binds on every machine.
   * @throws KeyspanError StoreFenced if this machine may no longer be the leader, in which case
   * even the answer to a read may be stale
   */
  async pass(): Promise<void> {
    const revision = await this.#term.newestRevision();
    if (revision > this.#passed) {
      if (this.#waiting?.revision !== revision) {
        this.#waiting = { revision, done: this.#waitForAll(revision) };
      }
      await this.#waiting.done;
    }
    if (!this.#term.isValid) throw new KeyspanError('StoreFenced');
  }

  async #waitForAll(revision: number): Promise<void> {
    try {
      // a machine that takes its lease after this revision catches up by itself
      await this.#roster.waitFor(revision);
      await Promise.all(this.#roster.machines.map(({ id }) => this.#waitFor(id, revision)));
      this.#passed = Math.max(this.#passed, revision);
    } finally {
      if (this.#waiting?.revision === revision) this.#waiting = undefined;
    }
  }

  /**
   * A machine that cannot be asked is waited for until its lease is gone, but for no longer than
   * one lease lasts, because the store renews a lease only when its watch has caught up.
   */
  async #waitFor(machine: string, revision: number): Promise<void> {
    const roster = this.#roster;
    const until = deadlineIn(LEASE_MARGIN * (roster.presence(machine)?.leaseMs ?? 0));
    while (roster.presence(machine) && !hasPassed(until)) {
      const deadline = Math.min(until, deadlineIn(LIMITS.peer_call_timeout_ms));
      try {
        return await this.#peers.call(machine, REACH, revision, deadline);
      } catch {
        await roster.changes.wait(LIMITS.machine_retry_ms);
      }
    }
  }
}
