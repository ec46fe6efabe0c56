import type { Partition } from '../../cluster/partitions/partition.js';
import type { Partitions } from '../../cluster/partitions/partitions.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { fail } from '../failure.js';
import { SlotList } from '../slot-list.js';

/**
 * The slots as one application sees them. As in SoftHSM2, the free slot's id is the number of
 * tokens, and a token keeps that id in the application that initialized it. All other applications
 * find the token under the id derived from its serial number.
 */
export class Slots {
  /** the C_InitToken calls on the free slot, which is no longer free once one has succeeded */
  readonly initializations = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.p11_inflight_max,
    refusal: 'HsmBusy',
  });
  readonly #partitions: () => Partitions | undefined;
  readonly #list = new SlotList();
  /**
   * for the tokens that this application initialized: maps the slot id that it uses to the
   * permanent id
   */
  readonly #initialized = new Map<number, number>();
  #free: number | undefined;
  /**
   * true while the application has not yet seen the free slot that was added after its C_InitToken
   */
  #isFreeNew = false;

  constructor(partitions: () => Partitions | undefined) {
    this.#partitions = partitions;
  }

  /**
   * Answers C_GetSlotList.
   * @param capacity how many ids fit in the caller's buffer
   */
  list(capacity: number): readonly number[] | number {
    return this.#list.answer(this.#listPresent(capacity), capacity);
  }

  /** Whether the application still has this slot in its list, although the token is deleted. */
  isEmptied(id: number): boolean {
    if (id === this.#free || !this.#list.includes(id)) return false;
    return !this.#partitions()?.find(this.#initialized.get(id) ?? id);
  }

  #listPresent(capacity: number): number[] {
    const partitions = this.#partitions();
    if (!partitions) return [];
    const own = new Map([...this.#initialized].map(([id, permanent]) => [permanent, id]));
    const ids = partitions.list().map(({ slot }) => own.get(slot) ?? slot);
    ids.sort((a, b) => a - b);
    // SoftHSM2 adds the new free slot only when the count is queried, so a buffer sized by an
    // earlier count is still large enough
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

  /** Records that a token has been initialized in the free slot. */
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
