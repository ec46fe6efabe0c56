import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';

/**
 * The lifecycle of an HSM, as a pure state machine. `step` takes an event and returns the new state
 * with the effects that the supervisor executes, in order.
 */
export interface Life {
  readonly phase: Phase;
  /** the state that the operator wants; persisted in the store */
  readonly intent: Intent;
  /** consecutive starts that failed to reach service */
  readonly failures: number;
  /** whether the current process has been in service */
  readonly served: boolean;
}

/**
 * `down`: there is no process.
 * `starting`: the process is not listening yet.
 * `preparing`: it is listening, and is joining the cluster or catching up.
 * `active`: it is in service.
 * `hung`: it sends no heartbeats.
 * `leaving`: it was told to exit.
 */
export type Phase = 'down' | 'starting' | 'preparing' | 'active' | 'hung' | 'leaving';
export type Intent = 'run' | 'stop' | 'kill' | 'pause';

export type LifeEvent =
  | { readonly type: 'intent-changed'; readonly intent: Intent }
  | { readonly type: 'crash-requested' }
  | { readonly type: 'listening' }
  | { readonly type: 'prepared' }
  | { readonly type: 'prepare-failed' }
  | { readonly type: 'channel-lost' }
  | { readonly type: 'exited' }
  | { readonly type: 'silent' }
  /** it has been silent too long and no other HSM can take over, so it must be restarted */
  | { readonly type: 'lost' }
  | { readonly type: 'heard' }
  /** `isStarved`: the start is slow because the machine is busy */
  | { readonly type: 'timer'; readonly isStarved?: boolean };

type SimpleEffect = 'spawn' | 'kill' | 'terminate' | 'sigstop' | 'sigcont' | 'isolate' | 'prepare';

/** Any change of phase also clears the timer. */
export type Effect = { readonly do: SimpleEffect } | { readonly do: 'timer'; readonly ms: number };

type Step = readonly [Life, readonly Effect[]];

export const newLife = (intent: Intent): Life => ({
  phase: 'down',
  intent,
  failures: 0,
  served: false,
});

const effects = (...list: SimpleEffect[]): Effect[] => list.map((name) => ({ do: name }));

/** The delay before the next start: exponential backoff with a cap. */
export const backoffMs = backoff({
  firstMs: LIMITS.restart_backoff_first_ms,
  maxMs: LIMITS.restart_backoff_max_ms,
});

export function step(life: Life, event: LifeEvent): Step {
  switch (event.type) {
    case 'intent-changed':
      return setIntent(life, event.intent);
    case 'crash-requested':
      return [life, life.phase === 'down' ? [] : effects('kill')];
    case 'listening':
      if (life.phase !== 'starting') return [life, []];
      return [{ ...life, phase: 'preparing' }, effects('prepare')];
    case 'prepared':
      if (life.phase !== 'preparing') return [life, []];
      return [{ ...life, phase: 'active', failures: 0, served: true }, []];
    case 'prepare-failed':
      return prepareFailed(life);
    case 'channel-lost':
      return channelLost(life);
    case 'exited':
      return exited(life);
    case 'silent':
      return silent(life);
    case 'lost':
      return lost(life);
    case 'heard':
      return heard(life);
    case 'timer':
      return timer(life, event.isStarved === true);
  }
}

function setIntent(life: Life, intent: Intent): Step {
  const next = { ...life, intent };
  if (intent === 'run') return setIntentRun(life);
  if (life.phase === 'down') return [next, []];
  if (intent === 'kill') {
    // the process may not exist yet, so the timer repeats the kill
    const phase = life.phase === 'starting' ? life.phase : 'leaving';
    return [{ ...next, phase }, effects('isolate', 'kill')];
  }
  if (intent === 'pause') return [{ ...next, phase: 'hung' }, effects('isolate', 'sigstop')];
  // a stopped process does not react to SIGTERM
  const how = life.phase === 'hung' || life.intent === 'pause' ? 'kill' : 'terminate';
  return [{ ...next, phase: 'leaving' }, effects('isolate', how)];
}

function setIntentRun(life: Life): Step {
  const next: Life = { ...life, intent: 'run' };
  if (life.phase === 'down') return start({ ...next, failures: 0 });
  if (life.intent !== 'pause') return [next, []];
  return [{ ...next, phase: 'preparing' }, effects('sigcont', 'prepare')];
}

/** Grows with each failure, so that an HSM that is merely slow gets through in the end. */
export const startTimeoutMs = ({ failures }: Life): number =>
  Math.min(LIMITS.hsm_start_timeout_ms * 2 ** failures, LIMITS.work_timeout_ms);

/** Starts the process, with a timer that aborts a start that takes too long. */
function start(life: Life): Step {
  const wait: Effect = { do: 'timer', ms: startTimeoutMs(life) };
  return [{ ...life, phase: 'starting', served: false }, [wait, { do: 'spawn' }]];
}

function prepareFailed(life: Life): Step {
  if (life.phase !== 'preparing') return [life, []];
  // the process may be in an inconsistent state, so replace it with one that rereads the token
  return [{ ...life, phase: 'leaving' }, effects('isolate', 'kill')];
}

function channelLost(life: Life): Step {
  if (life.phase !== 'active' && life.phase !== 'preparing') return [life, []];
  // usually the process has died and its exit event will follow; if not, reconnect
  return [{ ...life, phase: 'preparing' }, [{ do: 'isolate' }, { do: 'timer', ms: 50 }]];
}

function exited(life: Life): Step {
  const next: Life = { ...life, phase: 'down', served: false };
  if (life.intent !== 'run') return [next, effects('isolate')];
  // a process that was in service restarts without delay
  const failures = life.served ? 0 : life.failures + 1;
  const ms = backoffMs(failures);
  return [{ ...next, failures }, [{ do: 'isolate' }, { do: 'timer', ms }]];
}

function silent(life: Life): Step {
  if (life.phase !== 'active' && life.phase !== 'preparing') return [life, []];
  const wait: Effect = { do: 'timer', ms: LIMITS.hung_restart_ms };
  return [{ ...life, phase: 'hung' }, [{ do: 'isolate' }, wait]];
}

function lost(life: Life): Step {
  const [next, then] = silent(life);
  return [next, then.length === 0 ? [] : [...then, { do: 'kill' }]];
}

function heard(life: Life): Step {
  if (life.phase !== 'hung' || life.intent !== 'run') return [life, []];
  return [{ ...life, phase: 'preparing' }, effects('prepare')];
}

function timer(life: Life, isStarved: boolean): Step {
  const again: Effect = { do: 'timer', ms: LIMITS.hsm_start_timeout_ms };
  if (life.phase === 'starting' && life.intent === 'run' && isStarved) return [life, [again]];
  // this also applies to a cancelled start, because the operator may want the HSM running again
  if (life.phase === 'starting') return killAgain(life, LIMITS.hsm_start_timeout_ms);
  if (life.intent !== 'run') return [life, []];
  if (life.phase === 'down') return start(life);
  if (life.phase === 'preparing') return [life, effects('prepare')];
  if (life.phase === 'hung') return killAgain(life, LIMITS.hung_restart_ms);
  return [life, []];
}

/** Repeats the kill until the process exits. */
const killAgain = (life: Life, ms: number): Step => [life, [{ do: 'kill' }, { do: 'timer', ms }]];

/** The state that users see. */
export function toHsmState(life: Life, joined: boolean): HsmState {
  if (life.intent === 'kill') return 'KILLED';
  if (life.phase === 'active') return 'ACTIVE';
  if (life.intent === 'pause') return life.phase === 'hung' ? 'PAUSED' : 'STOPPED';
  if (life.intent === 'stop') return 'STOPPED';
  if (life.phase === 'hung') return 'HUNG';
  if (life.phase === 'preparing') return joined ? 'CATCHING_UP' : 'JOINING';
  return life.failures > 0 ? 'FAILED' : 'STARTING';
}
