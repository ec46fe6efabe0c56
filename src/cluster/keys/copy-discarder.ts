import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { inBatches } from '../../core/tasks/batch.js';
import type { Step } from '../fault-injector.js';
import type { KeyLedger } from './key-ledger.js';
import type { KeysInFlight } from './keys-in-flight.js';
import type { Member } from '../records/member.js';

export interface CopyDiscarderOptions {
  readonly ledger: KeyLedger;
  readonly members: () => readonly Member[];
  readonly log: Logger;
  readonly isStoreBehind: () => boolean;
  /** requests a repair of an HSM */
  readonly repair: (member: Member, reason: string) => void;
  readonly inFlight?: KeysInFlight | undefined;
  /** set only when fault injection is enabled */
  readonly step?: Step | undefined;
}

/**
 * Makes an HSM's copies unusable, which takes far less time than destroying them. All frames are
 * sent before this returns, so no later request can overtake them.
 */
export async function hideCopies(member: Member, ids: readonly HsmKeyId[]): Promise<void> {
  const deadline = deadlineIn(LIMITS.hsm_step_timeout_ms);
  const batches = inBatches(ids, LIMITS.hide_batch_keys_max);
  await Promise.all(batches.map((keyIds) => member.ask('hide', { keyIds }, deadline)));
}

/** Destroys the HSMs' copies of deleted and abandoned keys. */
export class CopyDiscarder implements AsyncDisposable {
  readonly #options: CopyDiscarderOptions;
  readonly #abandoning = new Set<HsmKeyId>();
  /** the keys that could not be abandoned, as on a full disk */
  readonly #unabandoned = new Set<HsmKeyId>();
  /** the keys that wait for their turn; the size of the ledger is their limit */
  readonly #waiting = new Set<HsmKeyId>();
  /** the last turn in the queue; undefined if the queue is empty */
  #lastTurn: Promise<void> | undefined;
  #isDisposed = false;
  /** the keys in each existing snapshot */
  readonly snapshots = new Set<ReadonlyMap<HsmKeyId, unknown>>();

  constructor(options: CopyDiscarderOptions) {
    this.#options = options;
  }

  /** Abandons a key that was being created. `copies` are the requests that sent it to the HSMs. */
  async abandon(id: HsmKeyId, copies: readonly Promise<unknown>[]): Promise<void> {
    this.#abandoning.add(id);
    this.#unabandoned.delete(id);
    try {
      if (!(await this.#options.ledger.abandon(id))) return;
      // wait for pending copies, because one written after the discard would be left as an unknown
      // copy
      await Promise.allSettled(copies);
    } catch (error) {
      this.#unabandoned.add(id);
      throw error;
    } finally {
      this.#abandoning.delete(id);
    }
    // The queue destroys nothing if the store is an old copy. This daemon has just created this key
    // itself, so it can safely destroy it anyway.
    if (this.#options.isStoreBehind()) return await this.discard(id);
    this.enqueue([id]);
    await this.#lastTurn;
  }

  async abandonAgain(): Promise<void> {
    await Promise.allSettled([...this.#unabandoned].map((id) => this.abandon(id, [])));
  }

  /**
   * Hides the copies of deleted keys at once, and destroys them one key at a time. A request thus
   * waits for at most one of these deletions.
   */
  enqueue(ids: readonly HsmKeyId[]): void {
    const { members, repair, inFlight } = this.#options;
    const due = ids.filter((id) => this.#mayDiscard(id));
    for (const id of due) if (!this.#waiting.has(id)) this.#addTurn(id);
    const delayed = due.filter((id) => this.#waiting.has(id));
    const hide = (member: Member): Promise<void> =>
      hideCopies(member, delayed).catch(() => {
        // any other HSM is repaired before it returns to service
        if (member.isReachable) repair(member, 'did not hide deleted keys');
      });
    const hidden = Promise.all(members().map(hide));
    for (const id of delayed) inFlight?.track(id, hidden);
  }

  get isBusy(): boolean {
    return this.#lastTurn !== undefined || this.#abandoning.size > 0;
  }

  isWaiting(id: HsmKeyId): boolean {
    return this.#waiting.has(id);
  }

  /** Waits until each key that has been deleted so far has had its turn. */
  async settled(): Promise<void> {
    await this.#options.ledger.refresh();
    await this.#lastTurn;
    if (this.#isDisposed) throw new KeyspanError('KeyspanRefused', 'The cluster is stopping.');
  }

  /** If the queue is empty, the key's turn begins before this returns. */
  #addTurn(id: HsmKeyId): void {
    this.#waiting.add(id);
    const work = this.#lastTurn?.then(() => this.#takeTurn(id)) ?? this.#takeTurn(id);
    const turn = work.finally(() => {
      if (this.#lastTurn === turn) this.#lastTurn = undefined;
    });
    this.#lastTurn = turn;
  }

  async #takeTurn(id: HsmKeyId): Promise<void> {
    const { ledger, isStoreBehind, log } = this.#options;
    this.#waiting.delete(id);
    if (this.#isDisposed || isStoreBehind()) return;
    try {
      // without an entry, the copies are gone already
      if (ledger.get(id)) await this.discard(id);
    } catch (error) {
      log.warn({ err: error, key: id }, 'copies of a deleted key could not be discarded');
    }
  }

  #mayDiscard(id: HsmKeyId): boolean {
    return !this.#abandoning.has(id) && !this.#options.ledger.isWanted(id);
  }

  /**
   * Whether a snapshot contains the key, in which case HSMs hide their copies instead of destroying
   * them.
   */
  isWithheld(id: HsmKeyId): boolean {
    return [...this.snapshots].some((keys) => keys.has(id));
  }

  /**
   * Destroys the copies of an abandoned or deleted key, and removes its ledger entry once every
   * member has confirmed. Skips a key that is still being abandoned or has been restored in the
   * meantime.
   */
  async discard(id: HsmKeyId): Promise<void> {
    if (!this.#mayDiscard(id)) return;
    const members = this.#options.members();
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const withhold = this.isWithheld(id);
    const fields = { keyId: id, ...(withhold && { withhold }) };
    const answers = Promise.allSettled(
      members.map((member) => member.ask('discard', fields, deadline)),
    );
    this.#options.inFlight?.track(id, answers);
    const confirmed = await answers;
    await this.#options.step?.('bury.discarded');
    // keep the entry, so that the copies are destroyed once the snapshot is gone
    if (withhold) return;
    // keep the entry until all HSMs have confirmed, so that the request is repeated for those that
    // did not
    if (confirmed.every(({ status }) => status === 'fulfilled')) {
      await this.#options.ledger.removeEntry(id);
    }
  }

  /** Leaves the waiting keys to the next daemon, which finds them in the ledger. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await this.#lastTurn;
  }
}
