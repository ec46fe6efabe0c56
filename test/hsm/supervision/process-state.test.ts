import { spawn, type ChildProcess } from 'node:child_process';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  cpuMsOf,
  ProcessObserver,
  processStateOf,
} from '../../../src/hsm/supervision/process-state.js';

const PATIENT = { timeout: 30_000, interval: 20 };

function run(program: string): ChildProcess & { pid: number } {
  const child = spawn(process.execPath, ['-e', program], { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child as ChildProcess & { pid: number };
}

describe.runIf(process.platform === 'linux')('the state of a process', () => {
  test('is idle or stopped', async () => {
    const { pid } = run('setInterval(() => {}, 60_000)');
    await expect.poll(() => processStateOf(pid), PATIENT).toBe('idle');
    process.kill(pid, 'SIGSTOP');
    await expect.poll(() => processStateOf(pid), PATIENT).toBe('stopped');
  });

  test('is `waiting` while it is busy, and its CPU time is reported', async () => {
    const { pid } = run('for (const end = Date.now() + 30_000; Date.now() < end;);');
    await expect.poll(() => cpuMsOf(pid), PATIENT).toBeGreaterThan(100);
    expect(processStateOf(pid)).toBe('waiting');
    // a second sample shows that the process is getting CPU time
    const observer = new ProcessObserver();
    observer.stateOf(pid);
    await expect.poll(() => observer.stateOf(pid), PATIENT).toBe('running');
    process.kill(pid, 'SIGSTOP');
    await expect.poll(() => observer.stateOf(pid), PATIENT).toBe('stopped');
  });
});

test('the state of a nonexistent process is unknown', () => {
  const pid = 2 ** 30;
  expect([processStateOf(pid), cpuMsOf(pid)]).toEqual([undefined, undefined]);
});
