import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import {
  backoffMs,
  newLife,
  toHsmState,
  step,
  type Effect,
  type Intent,
  type Life,
  type LifeEvent,
} from '../../../src/cluster/supervision/lifecycle.js';

/** Returns the lifecycle state after these events, and the effects of the last event. */
function after(...events: (LifeEvent | LifeEvent['type'] | Intent)[]): [Life, readonly Effect[]] {
  let life = newLife('stop');
  let effects: readonly Effect[] = [];
  for (const event of events) [life, effects] = step(life, asEvent(event));
  return [life, effects];
}

function asEvent(event: LifeEvent | LifeEvent['type'] | Intent): LifeEvent {
  if (typeof event !== 'string') return event;
  if (event === 'run' || event === 'stop' || event === 'kill' || event === 'pause') {
    return { type: 'intent-changed', intent: event };
  }
  return { type: event } as LifeEvent;
}

const names = (effects: readonly Effect[]): string[] => effects.map((effect) => effect.do);
const UP = ['run', 'listening', 'prepared'] as const;

describe('the lifecycle of an HSM', () => {
  test('starts step by step', () => {
    expect(names(after('run')[1])).toEqual(['timer', 'spawn']);
    expect(after('run', 'listening')).toMatchObject([{ phase: 'preparing' }, [{ do: 'prepare' }]]);
    expect(after(...UP)[0]).toMatchObject({ phase: 'active', failures: 0, served: true });
  });

  test('restarts immediately after a crash in service', () => {
    for (const loss of [['exited'], ['channel-lost', 'exited'], ['silent', 'exited']] as const) {
      const [life, effects] = after(...UP, ...loss);
      expect(life).toMatchObject({ phase: 'down', failures: 0 });
      expect(effects.at(-1)).toEqual({ do: 'timer', ms: LIMITS.restart_backoff_first_ms });
      expect(toHsmState(life, true)).toBe('STARTING');
      expect(names(step(life, { type: 'timer' })[1])).toEqual(['timer', 'spawn']);
    }
  });

  test('does not count a crash as a failed start if the exit is noticed late', () => {
    const [life] = after(...UP, 'channel-lost', 'timer', 'prepare-failed', 'exited');
    expect(life.failures).toBe(0);
    expect(toHsmState(life, true)).toBe('STARTING');
  });

  test('counts each failed start once', () => {
    const [life] = after('run', 'listening', 'prepare-failed', 'exited');
    expect(life.failures).toBe(1);
    expect(toHsmState(life, true)).toBe('FAILED');
    expect(after('run', 'exited', 'timer', 'exited', 'timer', 'exited')[0].failures).toBe(3);
    expect(after('run', 'exited', 'run', 'listening', 'prepared')[0].failures).toBe(0);
  });

  test('does not serve between a kill and its exit', () => {
    const [life] = after(...UP, 'kill', 'run');
    expect(toHsmState(life, true)).toBe('STARTING');
    expect(step(life, { type: 'exited' })[0]).toMatchObject({ phase: 'down', failures: 0 });
  });

  test('extends the start timeout on a busy machine', () => {
    const [, effects] = step(after('run')[0], { type: 'timer', isStarved: true });
    expect(effects).toEqual([{ do: 'timer', ms: LIMITS.hsm_start_timeout_ms }]);
  });

  test('restarts a lost HSM', () => {
    const [life, effects] = after(...UP, 'lost');
    expect(names(effects)).toEqual(['isolate', 'timer', 'kill']);
    expect(step(life, { type: 'exited' })[0]).toMatchObject({ phase: 'down', failures: 0 });
    expect(names(after(...UP, 'pause', 'lost')[1])).toEqual([]);
  });

  test('kills a process that starts too slowly', () => {
    expect(after('run')[1][0]).toEqual({ do: 'timer', ms: LIMITS.hsm_start_timeout_ms });
    expect(names(after('run', 'timer')[1])).toEqual(['kill', 'timer']);
    // the start is cancelled before there is a process to kill, and then requested again
    expect(names(after('run', 'kill', 'timer')[1])).toEqual(['kill', 'timer']);
  });

  test('isolates a hung HSM, and restarts it if it stays silent', () => {
    const [hung, effects] = after(...UP, 'silent');
    expect(effects).toEqual([{ do: 'isolate' }, { do: 'timer', ms: LIMITS.hung_restart_ms }]);
    expect(toHsmState(hung, true)).toBe('HUNG');
    expect(names(step(hung, { type: 'heard' })[1])).toEqual(['prepare']);
    expect(names(step(hung, { type: 'timer' })[1])).toEqual(['kill', 'timer']);
  });

  test('reconnects if only the channel was lost', () => {
    const [lost, effects] = after(...UP, 'channel-lost');
    expect(names(effects)).toEqual(['isolate', 'timer']);
    expect(toHsmState(lost, true)).toBe('CATCHING_UP');
    expect(names(step(lost, { type: 'timer' })[1])).toEqual(['prepare']);
  });

  test('does not start an HSM that the operator killed, stopped or paused', () => {
    for (const intent of ['kill', 'stop', 'pause'] as const) {
      const [wanted] = after(...UP, intent);
      const [life] = step(wanted, { type: 'exited' });
      expect(life).toMatchObject({ phase: 'down', intent });
      for (const type of ['timer', 'heard', 'silent', 'prepared', 'listening'] as const) {
        const [same, effects] = step(life, { type });
        expect(same).toEqual(life);
        expect(effects).toEqual([]);
      }
      expect(names(step(life, asEvent('run'))[1])).toContain('spawn');
    }
  });

  test('pauses, resumes and restarts a process', () => {
    expect(names(after(...UP, 'pause')[1])).toEqual(['isolate', 'sigstop']);
    expect(names(after(...UP, 'pause', 'heard')[1])).toEqual([]);
    expect(names(after(...UP, 'pause', 'run')[1])).toEqual(['sigcont', 'prepare']);
    expect(names(after(...UP, 'pause', 'stop')[1])).toEqual(['isolate', 'kill']);
    expect(names(after(...UP, 'crash-requested')[1])).toEqual(['kill']);
    expect(names(after('crash-requested')[1])).toEqual([]);
  });

  test('maps to the state that users see', () => {
    const shown = (joined: boolean, ...events: (LifeEvent['type'] | Intent)[]): string =>
      toHsmState(after(...events)[0], joined);
    expect(shown(false, 'run')).toBe('STARTING');
    expect(shown(false, 'run', 'listening')).toBe('JOINING');
    expect(shown(true, 'run', 'listening')).toBe('CATCHING_UP');
    expect(shown(true, ...UP)).toBe('ACTIVE');
    expect(shown(true, ...UP, 'pause')).toBe('PAUSED');
    expect(shown(true, ...UP, 'kill', 'exited')).toBe('KILLED');
    expect(shown(true, ...UP, 'stop', 'exited')).toBe('STOPPED');
  });

  test('waits longer after each failure, up to a limit', () => {
    const waits = Array.from({ length: 40 }, (_, failures) => backoffMs(failures));
    expect(waits[0]).toBe(LIMITS.restart_backoff_first_ms);
    expect(waits.at(-1)).toBe(LIMITS.restart_backoff_max_ms);
    expect([...waits].sort((a, b) => a - b)).toEqual(waits);
  });
});

/**
 * A model of what the supervisor and the operating system do in response to the lifecycle's
 * effects.
 */
class World {
  life: Life = newLife('stop');
  timer = false;
  /** whether the supervisor is preparing a start */
  spawning = false;
  alive = false;
  dying = false;
  stopped = false;
  listens = false;
  preparing = false;

  happen(event: LifeEvent): void {
    const before = this.life;
    const [life, effects] = step(before, event);
    if (life.phase !== before.phase) this.timer = false;
    this.life = life;
    for (const effect of effects) this.#carryOut(effect);
    this.#check();
  }

  #carryOut(effect: Effect): void {
    switch (effect.do) {
      case 'spawn':
        expect(this.alive || this.spawning, 'two processes on one token').toBe(false);
        this.spawning = true;
        break;
      case 'timer':
        this.timer = true;
        break;
      case 'kill':
      case 'terminate':
        this.dying ||= this.alive;
        break;
      case 'sigstop':
        this.stopped ||= this.alive;
        break;
      case 'sigcont':
        this.stopped = false;
        break;
      case 'isolate':
        this.preparing = false;
        break;
      case 'prepare':
        this.preparing = true;
    }
  }

  #check(): void {
    const { phase, intent } = this.life;
    const busy = this.timer || this.spawning || this.dying;
    if (intent === 'run' && phase === 'down') expect(this.timer).toBe(true);
    if (intent === 'run' && phase === 'hung') expect(busy).toBe(true);
    if (intent === 'run' && phase === 'starting') expect(busy).toBe(true);
    if (intent === 'run' && phase === 'leaving') expect(this.spawning || this.dying).toBe(true);
    if (intent === 'run' && phase === 'preparing')
      expect(busy || this.preparing || this.alive).toBe(true);
    if (phase === 'active') expect(this.alive).toBe(true);
    if (phase === 'down') expect(this.alive).toBe(false);
  }

  /**
   * The possible next steps, each modelled on what the supervisor or the operating system would do.
   */
  readonly moves: Record<string, () => void> = {
    run: () => this.happen(asEvent('run')),
    stop: () => this.happen(asEvent('stop')),
    kill: () => this.happen(asEvent('kill')),
    pause: () => this.happen(asEvent('pause')),
    crash: () => this.happen({ type: 'crash-requested' }),
    spawned: () => {
      if (!this.spawning) return;
      this.spawning = false;
      const { phase, intent } = this.life;
      if (phase !== 'starting' || intent !== 'run') return this.happen({ type: 'exited' });
      this.alive = true;
    },
    spawnFails: () => {
      if (!this.spawning) return;
      this.spawning = false;
      this.happen({ type: 'exited' });
    },
    listens: () => {
      if (!this.alive || this.listens || this.stopped || this.dying) return;
      this.listens = true;
      this.happen({ type: 'listening' });
    },
    dies: () => {
      if (!this.alive) return;
      this.alive = this.dying = this.stopped = this.listens = false;
      this.happen({ type: 'exited' });
    },
    loses: () =>
      this.life.phase !== 'starting' && this.alive && this.happen({ type: 'channel-lost' }),
    quiet: () => this.listens && this.happen({ type: 'silent' }),
    heard: () => this.listens && !this.stopped && this.happen({ type: 'heard' }),
    rings: () => {
      if (!this.timer) return;
      this.timer = false;
      this.happen({ type: 'timer' });
    },
    prepares: () => {
      if (!this.preparing) return;
      this.preparing = false;
      const well = this.alive && this.listens && !this.stopped && !this.dying;
      this.happen({ type: well ? 'prepared' : 'prepare-failed' });
    },
    fails: () => {
      if (!this.preparing) return;
      this.preparing = false;
      this.happen({ type: 'prepare-failed' });
    },
  };

  /** Runs the model forward without any further failures. */
  settle(): void {
    const { moves } = this;
    for (let turn = 0; turn < 50; turn += 1) {
      if (this.dying) moves['dies']?.();
      moves['spawned']?.();
      moves['listens']?.();
      moves['prepares']?.();
      if (this.life.phase !== 'active') moves['rings']?.();
    }
  }
}

/**
 * Starting points, from not started to in service. Random moves alone rarely reach the later ones.
 */
const STARTING_POINTS = [
  [],
  ['run', 'spawned', 'listens'],
  ['run', 'spawned', 'listens', 'prepares'],
];
const someMoves = fc.array(fc.constantFrom(...Object.keys(new World().moves)), { maxLength: 20 });
const anyMoves = fc
  .tuple(fc.constantFrom(...STARTING_POINTS), someMoves)
  .map(([beginning, moves]) => [...beginning, ...moves]);
const played = (moves: readonly string[]): World => {
  const world = new World();
  for (const move of moves) world.moves[move]?.();
  return world;
};

describe('after any sequence of events', () => {
  test('an HSM that should run ends up serving, with one process', async () => {
    await fc.assert(
      fc.property(anyMoves, (moves) => {
        const world = played([...moves, 'run']);
        world.settle();
        expect(world.life).toMatchObject({ phase: 'active', intent: 'run', failures: 0 });
      }),
      { numRuns: 2_000 },
    );
  });

  test.each(['stop', 'kill'] as const)('an HSM after %s has no process', async (intent) => {
    await fc.assert(
      fc.property(anyMoves, (moves) => {
        const world = played([...moves, intent]);
        world.settle();
        expect(world).toMatchObject({ alive: false, spawning: false });
        expect(world.life).toMatchObject({ phase: 'down', intent });
      }),
      { numRuns: 1_000 },
    );
  });

  test('a paused HSM does not serve', async () => {
    await fc.assert(
      fc.property(anyMoves, (moves) => {
        const world = played([...moves, 'pause']);
        world.settle();
        expect(world.life.intent).toBe('pause');
        expect(world.alive ? world.stopped : world.life.phase).toBe(world.alive ? true : 'down');
      }),
      { numRuns: 1_000 },
    );
  });
});

test('a start that ran out of time gets twice as long when it is repeated', () => {
  const [, [timer]] = after('run', 'timer', 'exited', 'timer');
  expect(timer).toEqual({ do: 'timer', ms: 2 * LIMITS.hsm_start_timeout_ms });
});
