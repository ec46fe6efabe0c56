import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { HeartbeatMonitor } from '../../../src/cluster/supervision/heartbeat-monitor.js';
import { RegularChecks } from '../../../src/cluster/supervision/regular-checks.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ProcessState } from '../../../src/core/processes/process-state.js';

const { heartbeat_interval_ms, heartbeat_missed_ms, heartbeat_slow_ms, hsm_busy_max_ms } = LIMITS;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** An HSM's process as the daemon sees it. */
class FakeProcess {
  state: ProcessState = 'idle';
  checkCount = 0;
  isHung = false;
  readonly monitor = new HeartbeatMonitor(Date.now());
  readonly #checks = new RegularChecks({
    check: () => this.#check(),
    rest: () => this.monitor.rest(),
    resume: () => this.monitor.resume(Date.now()),
  });

  constructor() {
    const beats = setInterval(() => this.#beat(), heartbeat_slow_ms);
    onTestFinished(() => {
      clearInterval(beats);
      this.#checks.end();
    });
    this.#beat();
  }

  #beat(): void {
    if (this.state !== 'idle' && this.state !== undefined) return;
    this.monitor.beat(Date.now(), 'turned');
    this.#checks.noteHeartbeat();
  }

  #check(): boolean {
    this.checkCount += 1;
    const environment = { hasOther: true, processState: () => this.state };
    if (this.monitor.check(Date.now(), environment) === 'hung') this.isHung = true;
    return this.monitor.mayRest;
  }
}

/** @param sinceBeatMs the time since the last heartbeat */
function createIdleProcess(sinceBeatMs = 0): FakeProcess {
  const hsm = new FakeProcess();
  vi.advanceTimersByTime(60 * heartbeat_slow_ms + sinceBeatMs);
  return hsm;
}

test('checks an idle process only once, and counts it as healthy', () => {
  const { checkCount, monitor } = createIdleProcess(heartbeat_slow_ms - 1);
  expect(checkCount).toBe(1);
  expect(monitor.silentMs(Date.now())).toBe(0);
  RegularChecks.resume();
  expect(monitor.isHealthy(Date.now())).toBe(true);
});

test.each([0, 500, 999])('finds a process hung that stops %d ms after a heartbeat', (ms) => {
  const hsm = createIdleProcess(ms);
  hsm.state = 'stopped';
  process.emit('SIGCHLD');
  vi.advanceTimersByTime(heartbeat_missed_ms - heartbeat_interval_ms);
  expect([hsm.monitor.isLate, hsm.isHung]).toEqual([true, false]);
  vi.advanceTimersByTime(heartbeat_interval_ms);
  expect(hsm.isHung).toBe(true);
});

test('notices a stop without a signal by the overdue heartbeat', () => {
  const hsm = createIdleProcess();
  hsm.state = 'stopped';
  vi.advanceTimersByTime(heartbeat_slow_ms + heartbeat_interval_ms + heartbeat_missed_ms);
  expect(hsm.isHung).toBe(true);
});

test('counts a blocked event loop from its last heartbeat', () => {
  const hsm = createIdleProcess();
  hsm.state = 'running';
  vi.advanceTimersByTime(hsm_busy_max_ms - heartbeat_interval_ms);
  expect(hsm.isHung).toBe(false);
  vi.advanceTimersByTime(2 * heartbeat_interval_ms);
  expect(hsm.isHung).toBe(true);
});

test('never rests on a system without process states', () => {
  const hsm = new FakeProcess();
  hsm.state = undefined;
  vi.advanceTimersByTime(5 * heartbeat_interval_ms);
  expect(hsm.checkCount).toBe(5);
});
