import { LIMITS } from '../../core/limits.js';
import { getReference } from '../authority/key-authority.js';
import type { KeyRecord } from '../authority/records.js';
import { SortedList } from '../../core/text/sorted-list.js';

export type RecordTest = (record: KeyRecord) => boolean;

/** Is told of each change. A new key has no record before, and a deleted one has none after. */
export type RecordWatcher = (before: KeyRecord | undefined, after: KeyRecord | undefined) => void;

interface RecordSource {
  /** Returns the present records, and reports all later changes. */
  watch(watcher: RecordWatcher): KeyRecord[];
}

/** The id makes it unique: the leftover copy of a key can have the reference of a live one. */
const getPosition = (record: KeyRecord): string => `${getReference(record)} ${record.id}`;

/** Sorts after every position with this reference. */
const endOf = (reference: string): string => `${reference}!`;

/** The records of a token, sorted by reference. The first search builds it. */
export class ReferenceIndex {
  readonly #sources: readonly RecordSource[];
  readonly #totals = new Map<string, { readonly test: RecordTest; count: number }>();
  #built: SortedList<KeyRecord> | undefined;

  constructor(sources: readonly RecordSource[]) {
    this.#sources = sources;
  }

  /** The first `limit` records after a reference that pass the test. */
  after(reference: string, limit: number, test: RecordTest): KeyRecord[] {
    return this.#records.after(endOf(reference), limit, test);
  }

  withReference(reference: string): KeyRecord[] {
    return this.#records.between(reference, endOf(reference));
  }

  /**
   * Counts the records that pass a test. The totals of recent searches are kept up to date, so
   * that their later pages need not count again.
   * @param search identifies the test
   */
  count(search: string, test: RecordTest): number {
    const totals = this.#totals;
    const total = totals.get(search) ?? { test, count: this.after('', Infinity, test).length };
    totals.delete(search);
    totals.set(search, total);
    const [oldest = search] = totals.keys();
    if (totals.size > LIMITS.hsm_search_totals_max) totals.delete(oldest);
    return total.count;
  }

  get #records(): SortedList<KeyRecord> {
    this.#built ??= new SortedList(
      this.#sources.flatMap((source) => source.watch(this.#update)),
      getPosition,
    );
    return this.#built;
  }

  readonly #update: RecordWatcher = (before, after) => {
    if (before) this.#built?.delete(before);
    if (after) this.#built?.add(after);
    for (const total of this.#totals.values()) {
      if (before && total.test(before)) total.count -= 1;
      if (after && total.test(after)) total.count += 1;
    }
  };
}
