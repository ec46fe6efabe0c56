import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { Scope, Tally, WasteList } from './waste-list.js';

/** A KMS request about a key that has succeeded. */
export interface KeyRequest {
  readonly kind: 'lookup' | 'operation' | 'change';
  readonly action: string;
  /** an ARN */
  readonly key: string;
  /** equal for the lookups and decryptions that a cache could answer with the same entry */
  readonly value?: string;
  /** the places of its arrival and its completion among those of all requests */
  readonly began: number;
  readonly ended: number;
}

/** Requests with the same value. */
class Series {
  readonly #list: WasteList;
  readonly #tally: Tally;
  #lastEnded = 0;
  /** the count, less the requests that overlapped */
  #balance = 0;

  constructor(list: WasteList, habit: Omit<Tally, 'count'>) {
    this.#list = list;
    this.#tally = { ...habit, count: 0 };
  }

  /**
   * Requests overlap while a cache is cold. Some of such a burst reach the daemon one by one, so an
   * overlap also casts doubt on another request.
   * @returns whether the request began after the one before had ended
   */
  add({ began, ended }: KeyRequest): boolean {
    const overlaps = began < this.#lastEnded;
    this.#lastEnded = ended;
    if (overlaps) this.#balance = Math.max(0, this.#balance - 1);
    return !overlaps;
  }

  count(): void {
    this.#tally.count += 1;
    this.#balance += 1;
    if (this.#balance >= LIMITS.waste_repetitions_min) this.#list.offer(this.#tally);
  }
}

/** What has happened to one key since it was last changed. */
interface KeyHistory {
  /** by action */
  readonly lookups: Map<string, Series>;
  /** the lookups that no operation has followed yet */
  readonly pending: Set<Series>;
  /** how many operations have followed the last lookup */
  served: number;
}

const describeLookups =
  ({ action, key }: KeyRequest) =>
  (count: string): string =>
    `${count} ${action} requests each preceded an operation with ${key}.`;

const describeDecryptions =
  ({ key }: KeyRequest) =>
  (count: string): string =>
    `${count} Decrypt requests had the same ciphertext, under ${key}.`;

/** Counts the KMS requests that one process repeats within a scope. */
export class RepeatedRequests {
  readonly scope: Scope;
  readonly #list: WasteList;
  readonly #decryptions = new BoundedMap<Series>(LIMITS.waste_values_max);
  readonly #keys = new BoundedMap<KeyHistory>(LIMITS.waste_values_max);

  constructor(scope: Scope, list: WasteList) {
    this.scope = scope;
    this.#list = list;
  }

  note(request: KeyRequest): void {
    // a program has reason to look at a key that it has changed
    if (request.kind === 'change') this.#keys.delete(request.key);
    else if (request.kind === 'lookup') this.#noteLookup(request);
    else this.#noteOperation(request);
  }

  #noteLookup(request: KeyRequest): void {
    const { action, key } = request;
    const history = this.#keys.getOrCreate(key, () => {
      return { lookups: new Map(), pending: new Set(), served: 0 };
    });
    const series =
      history.lookups.get(action) ??
      new Series(this.#list, {
        rule: 'repeated-key-lookup',
        habit: `repeats ${action}`,
        scope: this.scope,
        describe: describeLookups(request),
      });
    history.lookups.set(action, series);
    if (series.add(request)) history.pending.add(series);
  }

  #noteOperation(request: KeyRequest): void {
    const { key, value } = request;
    this.#countLookups(key);
    if (value === undefined) return;
    const series = this.#decryptions.getOrCreate(value, () => {
      return new Series(this.#list, {
        rule: 'repeated-decrypt',
        scope: this.scope,
        describe: describeDecryptions(request),
      });
    });
    if (series.add(request)) series.count();
  }

  /** Lookups without an operation between them count once, because they may poll for a state. */
  #countLookups(key: string): void {
    const history = this.#keys.get(key);
    if (!history) return;
    if (history.pending.size > 0) {
      if (history.served <= LIMITS.waste_distance_max) {
        for (const series of history.pending) series.count();
      }
      history.pending.clear();
      history.served = 0;
    }
    history.served += 1;
  }
}
