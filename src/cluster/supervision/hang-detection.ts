// Decides whether an HSM hangs or the machine is just busy, since both delay heartbeats. Time
// without heartbeats is attributed to its likely cause, and each cause has its own limit. The
// functions are pure; `heartbeat-monitor` tracks the times.
import { LIMITS } from '../../core/limits.js';
import type { ProcessState } from '../../core/processes/process-state.js';

/**
 * Whether a process without heartbeats is in a long PKCS #11 call. In these states, nothing else
 * would keep it from sending them.
 */
export const isInCall = (state: ProcessState): boolean => state === 'running' || state === 'idle';

export interface Observation {
  readonly processState: ProcessState;
  /** whether another HSM is in service and sending heartbeats */
  readonly hasOther: boolean;
}

/** The likely cause of a silence. */
export type SilenceCause =
  /** the HSM itself is at fault: it could have run, as the others did */
  | 'own'
  /** the HSM is waiting for a CPU or disk while others run */
  | 'starved'
  /** no HSM sends heartbeats */
  | 'common'
  /** the machine is busy, and no HSM runs */
  | 'machine';

export function classifySilence({ processState, hasOther }: Observation): SilenceCause {
  if (processState === 'waiting') return hasOther ? 'starved' : 'machine';
  return hasOther ? 'own' : 'common';
}

/** The duration of a silence by cause, in milliseconds. */
export type Silence = Readonly<Record<SilenceCause, number>>;

export const NO_SILENCE: Silence = { own: 0, starved: 0, common: 0, machine: 0 };

export interface Evidence {
  readonly silence: Silence;
  /**
   * whether a heartbeat other than `beginning` has arrived; until then, a longer silence is allowed
   */
  readonly isHeard: boolean;
  /** how long the main thread's event loop has been blocked, in milliseconds */
  readonly stuckMs: number;
  readonly hasOther: boolean;
}

/**
 * `well`: no action is needed.
 * `hung`: other HSMs take over until its next heartbeat.
 * `lost`: it has been silent too long and no other HSM can take over, so it must be restarted.
 */
export type Verdict = 'well' | 'hung' | 'lost';

/**
 * An HSM is never judged `hung` while no other HSM can take over, because its requests would then
 * be rejected instead of delayed.
 */
export function judge({ silence, isHeard, stuckMs, hasOther }: Evidence): Verdict {
  const { heartbeat_missed_ms, heartbeat_first_ms, heartbeat_starved_max_ms } = LIMITS;
  const { hsm_busy_max_ms, hung_restart_ms } = LIMITS;
  const { own, starved, common } = silence;
  const bound = isHeard ? heartbeat_missed_ms : heartbeat_first_ms;
  const isStuck = stuckMs > hsm_busy_max_ms;
  if (own > bound || own + starved > heartbeat_starved_max_ms) return 'hung';
  if (isStuck && hasOther) return 'hung';
  const isLost = own + common > bound + hung_restart_ms;
  return isLost || stuckMs > hsm_busy_max_ms + hung_restart_ms ? 'lost' : 'well';
}

/** Whether a start is slow because the machine is busy. */
export function isStarved(start: {
  processState: ProcessState;
  /** since its last progress */
  cpuMs: number | undefined;
}): boolean {
  const { processState, cpuMs } = start;
  // after this much CPU time it should have made progress
  return processState === 'waiting' && (cpuMs ?? Infinity) < LIMITS.hsm_start_timeout_ms / 2;
}
