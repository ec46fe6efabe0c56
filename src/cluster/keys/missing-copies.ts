import type { HsmId, HsmKeyId } from '../../core/ids.js';
import type { KeyLedger } from './key-ledger.js';
import type { Member } from '../records/member.js';

/** Tracks which HSMs may lack which keys, so that requests avoid them and repair finds them. */
export class MissingCopies {
  readonly #ledger: KeyLedger;
  readonly #members: () => readonly Member[];
  /** for each key, the HSMs that may lack it. Requests keep these sets, so none is ever changed */
  readonly #missing = new Map<HsmKeyId, ReadonlySet<HsmId>>();
  readonly #creating = new Set<HsmKeyId>();
  /** keys for which some HSM was found unfit, as opposed to a copy still being on its way */
  readonly #marked = new Set<HsmKeyId>();
  readonly #listeners = new Set<() => void>();

  constructor(ledger: KeyLedger, members: () => readonly Member[]) {
    this.#ledger = ledger;
    this.#members = members;
  }

  /**
   * Returns the HSMs that lack this key or its newest record and so must not be used for it.
   * Returns undefined for most keys.
   */
  hsmsWithout(id: HsmKeyId): ReadonlySet<HsmId> | undefined {
    const without = this.#missing.get(id);
    if (!without || !this.#creating.has(id)) return without;
    // A session may still know the id of a deleted key that a restore is bringing back. Until the
    // commit, its request must reach an HSM, to learn that the key does not exist.
    return this.#ledger.get(id)?.state === 'live' ? without : undefined;
  }

  /** Lists the keys that this HSM may lack, excluding keys that are still being created. */
  keysMissingOn(member: HsmId): HsmKeyId[] {
    return [...this.#missing]
      .filter(([id, without]) => without.has(member) && !this.#creating.has(id))
      .map(([id]) => id);
  }

  /** The live keys that each HSM may be missing. HSMs that have every key are omitted. */
  missingKeys(): ReadonlyMap<HsmId, readonly HsmKeyId[]> {
    const isLive = (id: HsmKeyId): boolean => this.#ledger.get(id)?.state === 'live';
    const all = this.#members().map(
      ({ id }) => [id, this.keysMissingOn(id).filter(isLive)] as const,
    );
    return new Map(all.filter(([, keys]) => keys.length > 0));
  }

  /** @param listener called whenever an HSM may have gained a copy. It must not throw. */
  onGain(listener: () => void): void {
    this.#listeners.add(listener);
  }

  #reportGain(): void {
    // a repair clears an HSM's marks and then sets them again, so wait for the result
    for (const listener of this.#listeners) queueMicrotask(listener);
  }

  /** Records that an HSM now has these keys. */
  markPresent(member: HsmId, ids: readonly HsmKeyId[]): void {
    for (const id of ids) {
      const without = this.#missing.get(id);
      if (!without) continue;
      const others = new Set(without);
      others.delete(member);
      if (others.size > 0) {
        this.#missing.set(id, others);
      } else {
        this.#missing.delete(id);
        this.#marked.delete(id);
      }
    }
    this.#reportGain();
  }

  /** Records that an HSM lacks these keys, so that it is not used for them. */
  markMissing(member: HsmId, ids: readonly HsmKeyId[]): void {
    for (const id of ids) {
      this.#missing.set(id, new Set(this.#missing.get(id)).add(member));
      this.#marked.add(id);
    }
  }

  /** Whether `markMissing` has named this key since all HSMs last had it. */
  wasMarked(id: HsmKeyId): boolean {
    return this.#marked.has(id);
  }

  /** Replaces everything with what the leader knows. */
  replace(missing: readonly (readonly [HsmId, readonly HsmKeyId[]])[]): void {
    this.#missing.clear();
    this.#marked.clear();
    for (const [member, ids] of missing) this.markMissing(member, ids);
    this.#reportGain();
  }

  /** Forgets an HSM that left the cluster. */
  removeMember(member: HsmId): void {
    this.markPresent(member, [...this.#missing.keys()]);
  }

  /** Records a new key, which none of these HSMs has yet. */
  beginCreate(id: HsmKeyId, members: readonly Member[]): void {
    this.#creating.add(id);
    this.#missing.set(id, new Set(members.map((member) => member.id)));
  }

  endCreate(id: HsmKeyId, outcome: 'committed' | 'abandoned'): void {
    this.#creating.delete(id);
    if (outcome === 'abandoned') this.#missing.delete(id);
  }
}
