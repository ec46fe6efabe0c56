import { spawn, type ChildProcess } from 'node:child_process';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  readCpuMs,
  ProcessObserver,
  readProcessState,
} from '../../../src/core/processes/process-state.js';

const POLLING = { timeout: 30_000, interval: 20 };

function run(program: string): ChildProcess & { pid: number } {
  const child = spawn(process.execPath, ['-e', program], { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child as ChildProcess & { pid: number };
}

describe('the state of a process', { tags: 'linux' }, () => {
  test('is idle or stopped', async () => {
    const { pid } = run('setInterval(() => {}, 60_000)');
    await expect.poll(() => readProcessState(pid), POLLING).toBe('idle');
    process.kill(pid, 'SIGSTOP');
    await expect.poll(() => readProcessState(pid), POLLING).toBe('stopped');
  });

  test('is `waiting` while it is busy, and its CPU time is reported', async () => {
    const { pid } = run('for (const end = Date.now() + 30_000; Date.now() < end;);');
    await expect.poll(() => readCpuMs(pid), POLLING).toBeGreaterThan(100);
    expect(readProcessState(pid)).toBe('waiting');
    // a second sample shows that the process is getting CPU time
    const observer = new ProcessObserver();
    observer.sample(pid);
    await expect.poll(() => observer.sample(pid), POLLING).toBe('running');
    process.kill(pid, 'SIGSTOP');
    await expect.poll(() => observer.sample(pid), POLLING).toBe('stopped');
  });
});

test('the state of a nonexistent process is unknown', () => {
  const pid = 2 ** 30;
  expect([readProcessState(pid), readCpuMs(pid)]).toEqual([undefined, undefined]);
});
