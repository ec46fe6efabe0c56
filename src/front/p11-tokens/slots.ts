import type { Partition } from '../../cluster/partitions/partition.js';
import type { Partitions } from '../../cluster/partitions/partitions.js';
import { fail } from '../p11-failure.js';

/**
 * The slots as one application sees them. As in SoftHSM2, the free slot's id is the number of
 * tokens, and a token keeps that id in the application that initialized it. All other applications
 * find it under the id that comes from its serial number.
 */
export class Slots {
  readonly #partitions: () => Partitions | undefined;
  /** the permanent ids of the tokens that this application initialized, by the id that it uses */
  readonly #initialized = new Map<number, number>();
  #free: number | undefined;
  /** whether the application has yet to learn of the free slot that followed its C_InitToken */
  #isFreeNew = false;

  constructor(partitions: () => Partitions | undefined) {
    this.#partitions = partitions;
  }

  /** @param capacity how many ids the caller's buffer takes */
  list(capacity: number): number[] {
    const partitions = this.#partitions();
    if (!partitions) return [];
    const own = new Map([...this.#initialized].map(([id, permanent]) => [permanent, id]));
    const ids = partitions.list().map(({ slot }) => own.get(slot) ?? slot);
    ids.sort((a, b) => a - b);
    // SoftHSM2 adds the slot only when it is asked for the count, so an earlier count stays enough
    if (this.#isFreeNew && capacity === ids.length && capacity > 0) return ids;
    this.#isFreeNew = false;
    return [...ids, this.#findFree(partitions)];
  }

  /**
   * @returns undefined for the free slot
   * @throws P11Failure SLOT_ID_INVALID
   */
  find(id: number): Partition | undefined {
    const partitions = this.#partitions();
    const partition = partitions?.find(this.#initialized.get(id) ?? id);
    if (partition || (partitions && id === this.#findFree(partitions))) return partition;
    throw fail('SLOT_ID_INVALID');
  }

  /** Notes that the free slot has a token now. */
  fill(id: number, partition: Partition): void {
    this.#initialized.set(id, partition.slot);
    this.#free = undefined;
    this.#isFreeNew = true;
  }

  #findFree(partitions: Partitions): number {
    if (this.#free !== undefined) return this.#free;
    let id = partitions.list().length;
    while (this.#initialized.has(id)) id += 1;
    return (this.#free = id);
  }
}
