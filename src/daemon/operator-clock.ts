import { MovableClock } from '../core/clock.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { ClockStatus } from '../protocol/keyspan/operator.js';
import { int, object, oneOf } from '../protocol/schema.js';
import { changeValue } from '../store/change.js';
import { KEYSPACE } from '../store/keyspace.js';
import { WatchCache } from '../store/watch-cache.js';
import type { Entry, Store } from '../store/store.js';
import { decodeValue, encodeValue } from '../store/value.js';

const VERSION = 1;
const max = LIMITS.simulated_offset_max_ms;
const clockRecord = object({ v: oneOf(VERSION), offsetMs: int({ min: -max, max }) });
const decode = ({ value }: Pick<Entry, 'value'>): number =>
  decodeValue(value, clockRecord).offsetMs;

/** The daemon's clock. The offset of the simulated time is kept in the store. */
export class OperatorClock extends MovableClock implements AsyncDisposable {
  readonly #store: Store;
  #entry!: WatchCache<number>;

  private constructor(store: Store) {
    super();
    this.#store = store;
  }

  /** @throws StoreCorrupt, StoreClosed, StoreFailed */
  static async open(store: Store): Promise<OperatorClock> {
    const clock = new OperatorClock(store);
    const onChange = (): void => clock.#follow();
    clock.#entry = await WatchCache.open(store, KEYSPACE.clock, decode, { onChange });
    clock.#follow();
    return clock;
  }

  #follow(): void {
    this.move(this.#entry.get(KEYSPACE.clock)?.value ?? 0);
  }

  status(): ClockStatus {
    const realMs = this.real();
    const iso = (ms: number): string => new Date(ms).toISOString();
    const { offsetMs } = this;
    return { civil: iso(realMs + offsetMs), real: iso(realMs), offsetMs };
  }

  /**
   * Moves the simulated clock by `byMs` milliseconds, effective immediately.
   * @throws KeyspanError KeyspanRefused if time would go back and `force` is not set, or if the
   * offset would exceed LIMITS.simulated_offset_max_ms
   */
  async advance({ byMs, force }: { byMs: number; force: boolean }): Promise<ClockStatus> {
    return await this.#change((offsetMs) => offsetMs + byMs, force);
  }

  /**
   * Resets the simulated clock to the machine's clock.
   * @throws the same errors as `advance`
   */
  async reset({ force }: { force: boolean }): Promise<ClockStatus> {
    return await this.#change(() => 0, force);
  }

  async #change(to: (offsetMs: number) => number, force: boolean): Promise<ClockStatus> {
    const revision = await changeValue(this.#store, KEYSPACE.clock, (entry) => {
      const before = entry ? decode(entry) : 0;
      const offsetMs = to(before);
      if (offsetMs < before && !force)
        throw refused('Moving the simulated clock back needs --force.');
      if (Math.abs(offsetMs) > max)
        throw refused('Simulated time can differ from real time by at most 50 years.');
      return encodeValue(VERSION, { offsetMs });
    });
    await this.#entry.waitFor(revision);
    return this.status();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entry[Symbol.asyncDispose]();
  }
}

const refused = (message: string): KeyspanError => new KeyspanError('KeyspanRefused', message);
