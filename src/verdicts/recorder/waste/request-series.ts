import { LIMITS } from '../../../core/limits.js';
import { ColdCache, type Exchange } from './cold-cache.js';
import type { Tally, WasteList } from './waste-list.js';

/** Requests that a cache could answer with the same entry. Decides whether they are a habit. */
export class RequestSeries {
  readonly #list: WasteList;
  readonly #tally: Tally;
  readonly #coldCache: ColdCache;
  #lastEnded = 0;
  /** the requests that may still be counted: at most one for each concurrent sender */
  #pending = 0;
  /** whether one of them began after the request before it had ended */
  #isPendingInTurn = false;
  #counted = 0;
  /**
   * The counted requests that came in turn, less the requests that overlapped. Some of a burst
   * reach the daemon one by one, so an overlap also casts doubt on another request.
   */
  #balance = 0;
  #isSequentialHabit = false;

  constructor(list: WasteList, habit: Omit<Tally, 'count'>) {
    this.#list = list;
    this.#tally = { ...habit, count: 0 };
    this.#coldCache = new ColdCache(habit.scope.pid);
  }

  get hasPending(): boolean {
    return this.#pending > 0;
  }

  add(request: Exchange): void {
    this.#coldCache.add(request);
    this.#pending = Math.min(this.#pending + 1, this.#coldCache.concurrency);
    if (request.began < this.#lastEnded) this.#balance = Math.max(0, this.#balance - 1);
    else this.#isPendingInTurn = true;
    this.#lastEnded = request.ended;
  }

  /** Counts one of the pending requests. */
  count(): void {
    if (!this.hasPending) return;
    this.#pending -= 1;
    this.#counted += 1;
    if (this.#isPendingInTurn) this.#balance += 1;
    this.#isPendingInTurn = false;
    this.#isSequentialHabit ||= this.#balance >= LIMITS.waste_repetitions_min;
    const isConcurrentHabit = this.#coldCache.excess >= LIMITS.waste_repetitions_min;
    this.#tally.count = this.#isSequentialHabit || isConcurrentHabit ? this.#counted : 0;
    this.#list.offer(this.#tally);
  }

  /** The pending requests will not be counted. */
  excuse(): void {
    this.#pending = 0;
    this.#isPendingInTurn = false;
  }
}
