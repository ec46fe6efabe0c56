import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { Exchange } from './cold-cache.js';
import { RequestSeries } from './request-series.js';
import type { Scope, WasteList } from './waste-list.js';

/** A KMS request about a key that has succeeded. */
export interface KeyRequest extends Exchange {
  readonly kind: 'lookup' | 'operation' | 'change';
  readonly action: string;
  /** an ARN */
  readonly key: string;
  /** equal for the lookups and decryptions that a cache could answer with the same entry */
  readonly value?: string;
}

/** What has happened to one key since it was last changed. */
interface KeyHistory {
  /** by action */
  readonly lookups: Map<string, RequestSeries>;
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
  readonly #decryptions = new BoundedMap<RequestSeries>(LIMITS.waste_values_max);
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
    const history = this.#keys.getOrInsertComputed(key, () => ({ lookups: new Map(), served: 0 }));
    const series =
      history.lookups.get(action) ??
      new RequestSeries(this.#list, {
        rule: 'repeated-key-lookup',
        habit: `repeats ${action}`,
        scope: this.scope,
        describe: describeLookups(request),
      });
    history.lookups.set(action, series);
    series.add(request);
  }

  #noteOperation(request: KeyRequest): void {
    const { key, value } = request;
    this.#countLookups(key);
    if (value === undefined) return;
    const series = this.#decryptions.getOrInsertComputed(value, () => {
      return new RequestSeries(this.#list, {
        rule: 'repeated-decrypt',
        scope: this.scope,
        describe: describeDecryptions(request),
      });
    });
    series.add(request);
    series.count();
  }

  /** A lookup counts only when an operation follows it, because it may poll for a state. */
  #countLookups(key: string): void {
    const history = this.#keys.get(key);
    if (!history) return;
    const pending = [...history.lookups.values()].filter((series) => series.hasPending);
    for (const series of pending) {
      if (history.served <= LIMITS.waste_distance_max) series.count();
      else series.excuse();
    }
    if (pending.length > 0) history.served = 0;
    history.served += 1;
  }
}
