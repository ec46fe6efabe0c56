import { listOrCount } from '../protocol/p11/codec.js';

/**
 * Answers one application's C_GetSlotList. Slots can appear between the call that counts them and
 * the call that fetches them, but a buffer of the counted size must be large enough until the next
 * count (PKCS #11 2.40, section 5.5).
 */
export class SlotList {
  /** undefined until the application asks for the count */
  #counted: ReadonlySet<number> | undefined;
  #fetched: readonly number[] = [];

  /**
   * @param present the slots that exist now
   * @param capacity how many ids fit in the caller's buffer; 0 asks for the count
   */
  answer(present: readonly number[], capacity: number): readonly number[] | number {
    if (capacity === 0) this.#counted = new Set(present);
    const answer = listOrCount(this.#fit(present, capacity), capacity);
    this.#fetched = typeof answer === 'number' ? [] : answer;
    return answer;
  }

  /** Whether the last count or the last list had this slot. */
  includes(id: number): boolean {
    return this.#counted?.has(id) === true || this.#fetched.includes(id);
  }

  /** Leaves out the slots that have appeared since the count and do not fit. */
  #fit(present: readonly number[], capacity: number): readonly number[] {
    const counted = this.#counted;
    if (!counted || capacity < counted.size) return present;
    const added = present.filter((id) => !counted.has(id));
    const room = capacity - (present.length - added.length);
    const omitted = new Set(added.slice(room));
    return present.filter((id) => !omitted.has(id));
  }
}
