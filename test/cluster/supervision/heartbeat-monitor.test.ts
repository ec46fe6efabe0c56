import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import {
  HeartbeatMonitor,
  type Beat,
  type Environment,
} from '../../../src/cluster/supervision/heartbeat-monitor.js';
import type { ProcessState } from '../../../src/core/processes/process-state.js';
import type { Verdict } from '../../../src/cluster/supervision/hang-detection.js';

const STEP = LIMITS.heartbeat_interval_ms;
const { heartbeat_missed_ms, heartbeat_first_ms, hsm_busy_max_ms, hung_restart_ms } = LIMITS;

const environment = (hasOther = true, state: ProcessState = 'stopped'): Environment => ({
  hasOther,
  processState: () => state,
});

/**
 * Checks the monitor at every interval from `from` to `until`, and returns each verdict with its
 * time.
 */
function collectVerdicts(
  monitor: HeartbeatMonitor,
  range: { from: number; until: number; beat?: Beat; stepMs?: number },
  where = environment(),
): [number, Verdict][] {
  const { from, until, beat, stepMs = STEP } = range;
  const verdicts: [number, Verdict][] = [];
  for (let now = from; now <= until; now += stepMs) {
    if (beat) expect(monitor.beat(now, beat)).toBe(false);
    const verdict = monitor.check(now, where);
    if (verdict) verdicts.push([now, verdict]);
  }
  return verdicts;
}

/** Creates a monitor that received a heartbeat at time 0. */
function monitorWithBeat(beat: Beat = 'turned'): HeartbeatMonitor {
  const monitor = new HeartbeatMonitor(0);
  monitor.beat(0, beat);
  return monitor;
}

describe('a heartbeat monitor', () => {
  test('reports nothing while heartbeats arrive', () => {
    const range = { from: STEP, until: 60_000, beat: 'turned' } as const;
    expect(collectVerdicts(new HeartbeatMonitor(0), range)).toEqual([]);
  });

  test.each([
    ['the first heartbeat', new HeartbeatMonitor(0), heartbeat_first_ms],
    ["the heartbeat thread's first heartbeat", monitorWithBeat('beginning'), heartbeat_first_ms],
    ['a later heartbeat', monitorWithBeat(), heartbeat_missed_ms],
  ])('reports a hang once, after the limit, when %s does not arrive', (_what, monitor, bound) => {
    const verdicts = collectVerdicts(monitor, { from: STEP, until: 30_000 });
    expect(verdicts).toEqual([[bound + STEP, 'hung']]);
  });

  test('recovers with the next heartbeat, and can report another silence', () => {
    const monitor = new HeartbeatMonitor(0);
    expect(collectVerdicts(monitor, { from: STEP, until: 5_000 })).toHaveLength(1);
    expect(monitor.beat(5_050, 'turned')).toBe(true);
    expect(monitor.beat(5_060, 'turned')).toBe(false);
    expect(collectVerdicts(monitor, { from: 5_100, until: 10_000 })).toHaveLength(1);
  });

  test('distinguishes a busy main thread from a hung one', () => {
    const range = { from: STEP, until: 60_000, beat: 'busy' } as const;
    expect(collectVerdicts(new HeartbeatMonitor(0), range)).toEqual([
      [hsm_busy_max_ms + STEP, 'hung'],
    ]);
  });

  test.each(['running', 'idle'] as const)(
    'assumes that a process without heartbeats is in a long call if it is %s',
    (state) => {
      const range = { from: STEP, until: 60_000 };
      const monitor = monitorWithBeat();
      expect(
        collectVerdicts(monitor, { ...range, until: hsm_busy_max_ms }, environment(true, state)),
      ).toEqual([]);
      expect([monitor.isLate, monitor.isHealthy(hsm_busy_max_ms)]).toEqual([false, true]);
      expect(collectVerdicts(monitorWithBeat(), range, environment(true, state))).toEqual([
        [hsm_busy_max_ms + STEP, 'hung'],
      ]);
    },
  );

  test("does not recover before the main thread's event loop turns", () => {
    const monitor = new HeartbeatMonitor(0);
    const until = hsm_busy_max_ms + 10_000;
    expect(collectVerdicts(monitor, { from: STEP, until, beat: 'busy' })).toHaveLength(1);
    expect(monitor.beat(until + STEP, 'busy')).toBe(false);
    expect(monitor.beat(until + 2 * STEP, 'turned')).toBe(true);
  });

  test('ignores a pause of the daemon itself', () => {
    const monitor = monitorWithBeat();
    expect(monitor.check(STEP, environment())).toBeUndefined();
    expect(monitor.check(20_000, environment())).toBeUndefined();
    // the queued heartbeats are read before the next check
    expect(monitor.beat(20_001, 'turned')).toBe(false);
    expect(collectVerdicts(monitor, { from: 20_100, until: 22_000 })).toHaveLength(1);
  });

  test('reports a silence later if the daemon is always late', () => {
    const [[at, verdict] = []] = collectVerdicts(monitorWithBeat(), {
      from: 400,
      until: 30_000,
      stepMs: 400,
    });
    expect(verdict).toBe('hung');
    expect(at).toBeGreaterThan(heartbeat_missed_ms);
    expect(at).toBeLessThan(4 * heartbeat_missed_ms);
  });

  test('tolerates an HSM that is waiting for a CPU, when others may be late too', () => {
    const until = LIMITS.heartbeat_starved_max_ms;
    const range = { from: STEP, until };
    expect(collectVerdicts(monitorWithBeat(), range, environment(true, 'waiting'))).toEqual([]);
    expect(
      collectVerdicts(
        monitorWithBeat(),
        { from: STEP, until: 60_000 },
        environment(true, 'waiting'),
      ),
    ).toHaveLength(1);
  });

  test('reports the only serving HSM as lost, but only after a long silence', () => {
    const range = { from: STEP, until: 60_000 };
    const lostAt = heartbeat_missed_ms + hung_restart_ms + STEP;
    expect(collectVerdicts(monitorWithBeat(), range, environment(false))).toEqual([
      [lostAt, 'lost'],
    ]);
  });

  test('restarts counting when the first of several silent HSMs returns', () => {
    const monitor = monitorWithBeat();
    expect(collectVerdicts(monitor, { from: STEP, until: 5_000 }, environment(false))).toEqual([]);
    const range = { from: 5_000 + STEP, until: 10_000 };
    expect(collectVerdicts(monitor, range)).toEqual([[5_000 + heartbeat_missed_ms + STEP, 'hung']]);
  });

  test('is healthy shortly after a heartbeat', () => {
    const monitor = monitorWithBeat();
    expect(monitor.isHealthy(heartbeat_missed_ms / 2)).toBe(true);
    expect(monitor.isHealthy(heartbeat_missed_ms)).toBe(false);
  });
});
