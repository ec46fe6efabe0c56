import { LIMITS } from '../../core/limits.js';
import type { ProcessState } from '../../core/processes/process-state.js';
import {
  classifySilence,
  isInCall,
  judge,
  NO_SILENCE,
  type Silence,
  type Verdict,
} from './hang-detection.js';

/**
 * What a heartbeat reports. `turned`: the main thread's event loop ran since the last heartbeat.
 * `busy`: it did not. `beginning`: the main thread sent it, because the heartbeat thread that this
 * system needs has not started yet.
 */
export type Beat = 'turned' | 'busy' | 'beginning';

/** Other information to consider when heartbeats are missing. */
export interface Environment {
  /** whether another HSM is in service and sending heartbeats */
  readonly hasOther: boolean;
  /** whether the HSM is making progress in a long piece of work, which a restart would lose */
  readonly isWorking?: boolean;
  /** a function, so that the underlying file is read only when needed */
  processState(): ProcessState;
}

/**
 * The most time that a single check may count. A longer interval means that the daemon itself was
 * delayed.
 */
const CHECK_MAX_MS = 1.5 * LIMITS.heartbeat_interval_ms;
/** After a heartbeat this recent, the process state is not consulted. */
const RECENT_MS = LIMITS.heartbeat_interval_ms / 2;

/**
 * Decides whether a process is alive from its heartbeats and its state. It does not read the clock;
 * callers pass monotonic milliseconds.
 */
export class HeartbeatMonitor {
  #lastBeat: number;
  #lastCheck: number;
  #silence: Silence = NO_SILENCE;
  #stuckMs = 0;
  #isHeard = false;
  #verdict: Verdict = 'well';
  #isLate = false;
  #mayRest = false;
  #isResting = false;

  constructor(now: number) {
    this.#lastBeat = this.#lastCheck = now;
  }

  /**
   * Whether the last check found no recent heartbeat. The value is cached, because every request
   * reads it.
   */
  get isLate(): boolean {
    return this.#isLate;
  }

  /**
   * Whether the last check saw that the process can run. It never does on a system without process
   * states, where only regular checks can notice a silence.
   */
  get mayRest(): boolean {
    return this.#mayRest;
  }

  /** Counts the process as well until `resume`. Call it when the checks pause. */
  rest(): void {
    this.#isResting = true;
  }

  /** Ends a rest, as if the checks had gone on and the last one had just found the process well. */
  resume(now: number): void {
    if (!this.#isResting) return;
    this.#isResting = false;
    this.#stuckMs += Math.min(now - this.#lastBeat, LIMITS.heartbeat_slow_ms);
    this.#lastBeat = this.#lastCheck = now - RECENT_MS;
  }

  /** Milliseconds since the last sign of life. */
  silentMs(now: number): number {
    return this.#isResting ? 0 : now - this.#lastBeat;
  }

  /**
   * Whether the HSM could take over from another one: it sent a heartbeat recently and its main
   * thread is not stuck.
   */
  isHealthy(now: number): boolean {
    const { heartbeat_missed_ms, hsm_busy_max_ms } = LIMITS;
    return this.silentMs(now) <= heartbeat_missed_ms / 2 && this.#stuckMs <= hsm_busy_max_ms;
  }

  /**
   * Records the latest heartbeat.
   * @returns true if the HSM had been reported as silent and has now recovered
   */
  beat(now: number, beat: Beat): boolean {
    this.#lastBeat = now;
    this.#isLate = false;
    this.#silence = NO_SILENCE;
    if (beat !== 'beginning') this.#isHeard = true;
    if (beat !== 'busy') this.#stuckMs = 0;
    if (this.#verdict === 'well' || this.#stuckMs > LIMITS.hsm_busy_max_ms) return false;
    this.#verdict = 'well';
    return true;
  }

  /**
   * Call this every LIMITS.heartbeat_interval_ms, except during a rest. If the daemon itself was
   * paused, a check counts as only one interval, so that pending heartbeats can be read first.
   * @returns the new verdict, if it got worse
   */
  check(now: number, environment: Environment): Verdict | undefined {
    const sinceCheck = Math.min(now - this.#lastCheck, CHECK_MAX_MS);
    this.#lastCheck = now;
    const isWell = this.#verdict === 'well';
    const isSilent = isWell && this.silentMs(now) > RECENT_MS;
    const processState = isSilent ? environment.processState() : undefined;
    this.#mayRest = isInCall(processState);
    if (isInCall(processState)) this.beat(now, 'busy');
    this.#isLate = !this.isHealthy(now);
    if (!isWell) return undefined;
    const { hasOther } = environment;
    const silentMs = this.silentMs(now);
    const cause = classifySilence({ processState, hasOther });
    const spentMs = Math.min(sinceCheck, silentMs);
    this.#silence = { ...this.#silence, [cause]: this.#silence[cause] + spentMs };
    this.#stuckMs += sinceCheck;
    const isHeard = this.#isHeard;
    this.#verdict = judge({ silence: this.#silence, isHeard, stuckMs: this.#stuckMs, hasOther });
    if (this.#verdict === 'lost' && environment.isWorking) this.#verdict = 'well';
    return this.#verdict === 'well' ? undefined : this.#verdict;
  }
}
