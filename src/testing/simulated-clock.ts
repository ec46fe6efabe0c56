import { durationMs } from '../core/text/duration.js';
import { callOperator, callLongRunning } from '../installation/operator-client.js';
import type { Home } from '../core/home-paths.js';
import type { ClockStatus } from '../protocol/clock-status.js';

/**
 * The installation's simulated clock. Keyspan uses it for scheduled key deletion, key rotation and
 * date conditions in policies. Signatures and certificates use the machine's real clock.
 */
export class SimulatedClock {
  readonly #home: Home;
  readonly #beforeChange: () => Promise<void>;

  constructor(home: Home, beforeChange = async (): Promise<void> => undefined) {
    this.#beforeChange = beforeChange;
    this.#home = home;
  }

  /** Returns the simulated time. */
  async now(): Promise<Date> {
    return new Date((await callOperator(this.#home, 'ClockShow')).simulated);
  }

  /**
   * Advances the clock, and waits until Keyspan has run the tasks that are then due, such as key
   * deletions.
   * @param by a number of milliseconds, or a duration such as `30d`, `12h` or `1w2d`. A negative
   * value, such as `-1d`, moves the clock back
   * @throws KeyspanError KeyspanUsage for an invalid duration
   */
  async advance(by: string | number): Promise<Date> {
    const ms = typeof by === 'number' ? by : durationMs(by);
    await this.#beforeChange();
    return await this.#move(ms);
  }

  /** Like `advance`, but moves the clock to a given date. */
  async set(date: Date): Promise<Date> {
    await this.#beforeChange();
    return await this.#move(date.getTime() - (await this.now()).getTime());
  }

  /** Resets the clock to the machine's time. */
  async reset(): Promise<Date> {
    await this.#beforeChange();
    return toDate(await callLongRunning(this.#home, 'ClockReset', { force: true }));
  }

  async #move(ms: number): Promise<Date> {
    const params = { byMs: Math.round(ms), force: ms < 0 };
    return toDate(await callLongRunning(this.#home, 'ClockAdvance', params));
  }
}

const toDate = ({ simulated }: ClockStatus): Date => new Date(simulated);
