import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { Member } from '../records/member.js';
import { readInventoryVersion } from './inventory.js';
import type { Differences } from './reconcile.js';

/** The result of comparing an HSM with the ledger. */
export interface Comparison {
  readonly held: Set<HsmKeyId>;
  readonly differences: Differences;
}

/**
 * Remembers each HSM's last comparison that found no difference. Repeating it would take most of
 * the time of an idle cluster with many keys.
 */
export class CleanComparisons {
  readonly #ledger: KeyLedger;
  readonly #last = new WeakMap<Member, { versions: string; comparison: Comparison }>();

  constructor(ledger: KeyLedger) {
    this.#ledger = ledger;
  }

  /** Calls `compare`, unless neither the HSM's copies nor the ledger have changed since. */
  async reuseOr(member: Member, compare: () => Promise<Comparison>): Promise<Comparison> {
    // read first, so that a change during the comparison leads to another one
    const versions = await this.#readVersions(member);
    const last = this.#last.get(member);
    if (last && last.versions === versions) return last.comparison;

    const comparison = await compare();
    const isClean = Object.values(comparison.differences).every((ids) => ids.length === 0);
    if (versions && isClean) this.#last.set(member, { versions, comparison });
    else this.#last.delete(member);
    return comparison;
  }

  /** Undefined if one request lists all keys anyway. */
  async #readVersions(member: Member): Promise<string | undefined> {
    if (this.#ledger.all().size <= LIMITS.hsm_inventory_page_max) return undefined;
    const ofInventory = await readInventoryVersion(member);
    await this.#ledger.refresh();
    return `${ofInventory} ${this.#ledger.changes}`;
  }
}
