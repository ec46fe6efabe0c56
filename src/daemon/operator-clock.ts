import { MovableClock } from '../core/clock.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { ClockStatus } from '../protocol/clock-status.js';
import { changeValue } from '../store/change.js';
import {
  decodeClock,
  encodeMovedClock,
  UNMOVED_CLOCK,
  type ClockRecord,
} from '../operator/snapshots/clock-record.js';
import { KEYSPACE } from '../store/keyspace.js';
import { WatchCache } from '../store/watch-cache.js';
import type { Store } from '../store/store.js';

/** The daemon's clock. The offset of the simulated time is kept in the store. */
export class OperatorClock extends MovableClock implements AsyncDisposable {
  readonly #store: Store;
  #entry!: WatchCache<ClockRecord>;

  private constructor(store: Store) {
    super();
    this.#store = store;
  }

  /** @throws StoreCorrupt, StoreClosed, StoreFailed */
  static async open(store: Store): Promise<OperatorClock> {
    const clock = new OperatorClock(store);
    const onChange = (): void => clock.#follow();
    clock.#entry = await WatchCache.open(store, KEYSPACE.clock, decodeClock, { onChange });
    clock.#follow();
    return clock;
  }

  #follow(): void {
    const { offsetMs, rewoundMs } = this.#entry.get(KEYSPACE.clock)?.value ?? UNMOVED_CLOCK;
    this.move(offsetMs, rewoundMs);
  }

  status(): ClockStatus {
    const realMs = this.real();
    const iso = (ms: number): string => new Date(ms).toISOString();
    const { offsetMs } = this;
    return { simulated: iso(realMs + offsetMs), real: iso(realMs), offsetMs };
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
      const before = decodeClock(entry);
      const offsetMs = to(before.offsetMs);
      if (offsetMs < before.offsetMs && !force)
        throw refused('Moving the simulated clock back needs --force.');
      if (Math.abs(offsetMs) > LIMITS.simulated_offset_max_ms)
        throw refused('Simulated time can differ from real time by at most 50 years.');
      return encodeMovedClock(before, offsetMs);
    });
    await this.#entry.waitFor(revision);
    return this.status();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entry[Symbol.asyncDispose]();
  }
}

const refused = (message: string): KeyspanError => new KeyspanError('KeyspanRefused', message);
