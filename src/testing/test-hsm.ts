import { callOperator } from '../installation/operator-client.js';
import { deadlineIn, hasPassed } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import type { HsmState, HsmStatus } from '../protocol/keyspan/operator.js';
import { pauseInRealTime } from './real-time.js';

const POLL_MS = 20;

/** @internal */
export interface HsmChange {
  readonly id: string;
  readonly action: 'HsmKill' | 'HsmStop' | 'HsmPause' | 'HsmCrash' | 'HsmStart';
}

/** One HSM of the cluster, which a test can take down and bring back. */
export class TestHsm {
  readonly #home: Home;
  readonly #name: string;
  readonly #beforeChange: ((change: HsmChange) => Promise<void>) | undefined;

  /** @internal */
  constructor(home: Home, name: string, beforeChange?: (change: HsmChange) => Promise<void>) {
    this.#beforeChange = beforeChange;
    this.#home = home;
    this.#name = name;
  }

  /**
   * Returns the HSM's status.
   * @throws KeyspanError KeyspanUsage if the HSM does not exist
   */
  async status(): Promise<HsmStatus> {
    const { cluster } = await callOperator(this.#home, 'Status');
    const hsms = cluster?.hsms ?? [];
    const name = this.#name;
    const found =
      hsms.find(({ id }) => id === name) ??
      hsms.find(({ az }) => az === name || az === `${cluster?.region}${name}`);
    if (found) return found;
    const known = hsms.map(({ id, az }) => `${az.slice(-1)} (${id})`).join(', ');
    throw new KeyspanError('KeyspanUsage', `There is no HSM ${name}. The HSMs are ${known}.`);
  }

  /** Kills the HSM's process. The HSM stays down until you call `start`. */
  async kill(): Promise<void> {
    await this.#change('HsmKill', 'KILLED');
  }

  /** Stops the HSM cleanly. The HSM stays down until you call `start`. */
  async stop(): Promise<void> {
    await this.#change('HsmStop', 'STOPPED');
  }

  /** Suspends the HSM until you call `start`, to simulate a machine that hangs. */
  async pause(): Promise<void> {
    await this.#change('HsmPause', 'PAUSED');
  }

  /** Kills the HSM's process, which then restarts automatically. */
  async crash(): Promise<void> {
    const { id } = await this.status();
    await this.#beforeChange?.({ id, action: 'HsmCrash' });
    await callOperator(this.#home, 'HsmCrash', { id });
  }

  /** Starts or resumes the HSM, and returns when the HSM is back in service. */
  async start(): Promise<void> {
    await this.#change('HsmStart', 'ACTIVE');
  }

  async #change(action: HsmChange['action'], wanted: HsmState): Promise<void> {
    const { id } = await this.status();
    await this.#beforeChange?.({ id, action });
    await callOperator(this.#home, action, { id });
    const deadline = deadlineIn(LIMITS.work_timeout_ms);
    for (let state: HsmState | undefined; state !== wanted;) {
      if (hasPassed(deadline)) {
        throw new KeyspanError('KeyspanDeadlineExceeded', `${id} is ${state}, not ${wanted}`);
      }
      if (state !== undefined) await pauseInRealTime(POLL_MS);
      ({ state } = await this.status());
    }
  }
}

/** The ids of the HSMs that are in service. */
export async function listActiveHsms(home: Home): Promise<string[]> {
  return (await listHsms(home)).filter(isActive).map(({ id }) => id);
}

/** Starts those of these HSMs that still exist, and are out of service. */
export async function startHsms(home: Home, ids: readonly string[]): Promise<void> {
  const down = (await listHsms(home)).filter((hsm) => ids.includes(hsm.id) && !isActive(hsm));
  await Promise.all(down.map(({ id }) => new TestHsm(home, id).start()));
}

const listHsms = async (home: Home): Promise<readonly HsmStatus[]> =>
  (await callOperator(home, 'Status')).cluster?.hsms ?? [];

const isActive = ({ state }: HsmStatus): boolean => state === 'ACTIVE';
