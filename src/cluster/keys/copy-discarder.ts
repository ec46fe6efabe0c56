import { deadlineIn } from '../../core/deadline.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Step } from '../fault-injector.js';
import type { KeyLedger } from './key-ledger.js';
import type { Member } from '../records/member.js';

export interface CopyDiscarderOptions {
  readonly ledger: KeyLedger;
  readonly members: () => readonly Member[];
  /** set only when fault injection is enabled */
  readonly step?: Step | undefined;
}

/** Destroys the HSMs' copies of deleted and abandoned keys. */
export class CopyDiscarder {
  readonly #options: CopyDiscarderOptions;
  readonly #abandoning = new Set<HsmKeyId>();
  /** the keys in each existing snapshot */
  readonly snapshots = new Set<ReadonlyMap<HsmKeyId, unknown>>();

  constructor(options: CopyDiscarderOptions) {
    this.#options = options;
  }

  /** Abandons a key that was being created. `copies` are the requests that sent it to the HSMs. */
  async abandon(id: HsmKeyId, copies: readonly Promise<unknown>[]): Promise<void> {
    this.#abandoning.add(id);
    try {
      if (!(await this.#options.ledger.abandon(id))) return;
      // wait for pending copies, because one written after the discard would be left as an unknown
      // copy
      await Promise.allSettled(copies);
    } finally {
      this.#abandoning.delete(id);
    }
    await this.discard(id);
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
    if (this.#abandoning.has(id) || this.#options.ledger.isWanted(id)) return;
    const members = this.#options.members();
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const withhold = this.isWithheld(id);
    const fields = { keyId: id, ...(withhold && { withhold }) };
    const confirmed = await Promise.allSettled(
      members.map((member) => member.ask('discard', fields, deadline)),
    );
    await this.#options.step?.('bury.discarded');
    // keep the entry, so that the copies are destroyed once the snapshot is gone
    if (withhold) return;
    // keep the entry until all HSMs have confirmed, so that the request is repeated for those that
    // did not
    if (confirmed.every(({ status }) => status === 'fulfilled')) {
      await this.#options.ledger.removeEntry(id);
    }
  }
}
