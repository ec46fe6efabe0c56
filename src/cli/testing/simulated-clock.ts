import { callOperator, callLongRunning } from '../operator-client.js';
import { durationMs } from '../simulation/clock.js';
import type { Home } from '../../core/system/home.js';
import type { ClockStatus } from '../../protocol/keyspan/operator.js';

/**
 * The installation's simulated clock, which governs key deletion, rotation and dates in policies.
 * Signatures and certificates use the machine's clock.
 */
export class SimulatedClock {
  readonly #home: Home;

  constructor(home: Home) {
    this.#home = home;
  }

  /** Returns the simulated time. */
  async now(): Promise<Date> {
    return new Date((await callOperator(this.#home, 'ClockShow')).civil);
  }

  /**
   * Advances the clock, and returns when everything that became due has been processed.
   * @param by a duration such as `30d`, `12h` or `1w2d`; `-1d` moves the clock back
   * @throws KeyspanError KeyspanUsage for an invalid duration
   */
  async advance(by: string): Promise<Date> {
    return await this.#move(durationMs(by));
  }

  /** Like `advance`, but moves the clock to a given date. */
  async set(date: Date): Promise<Date> {
    return await this.#move(date.getTime() - (await this.now()).getTime());
  }

  /** Resets the clock to the machine's time. */
  async reset(): Promise<Date> {
    return toDate(await callLongRunning(this.#home, 'ClockReset', { force: true }));
  }

  async #move(ms: number): Promise<Date> {
    const params = { byMs: Math.round(ms), force: ms < 0 };
    return toDate(await callLongRunning(this.#home, 'ClockAdvance', params));
  }
}

const toDate = ({ civil }: ClockStatus): Date => new Date(civil);
