import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { monotonic } from '../../../src/core/clock.js';
import { newHome } from '../../../src/core/home-paths.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryKillWatch, readMemoryKills } from '../../../src/core/processes/memory-kills.js';
import { describeProcess } from '../../../src/home/home-processes.js';
import { explainKilledDaemon } from '../../../src/home/killed-daemon.js';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'memory-kills-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(path: string, text: string): string {
  const file = join(root, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

const setCount = (count: number, path = 'memory.events'): { file: string; count: number } => ({
  file: write(`sys/fs/cgroup/${path}`, `oom_kill_disable 0\noom 9\noom_kill ${count}\n`),
  count,
});

test.each([
  ['version 2', '0::/jobs/one\n', 'jobs/one/memory.events'],
  ['version 2 in a container', '0::/\n', 'memory.events'],
  ['an ancestor that controls memory', '0::/jobs/one\n', 'jobs/memory.events'],
  ['version 1', '4:memory:/job\n0::/\n', 'memory/job/memory.oom_control'],
  ['version 1 in a container', '4:memory:/docker/abc\n', 'memory/memory.oom_control'],
])('finds the counter of %s', (_, groups, path) => {
  write('proc/self/cgroup', groups);
  expect(readMemoryKills(root)).toBeUndefined();
  const kills = setCount(3, path);
  expect(readMemoryKills(root)).toEqual(kills);
});

test('blames memory only for a kill that the process has not outlived', () => {
  const watch = new MemoryKillWatch(setCount(3));
  expect(watch.hasKilled).toBe(false);
  setCount(4);
  const later = monotonic() + 2 * LIMITS.memory_kills_sample_ms;
  // this heartbeat may have been sent before the kill
  watch.noteAlive(later);
  expect(watch.hasKilled).toBe(true);
  watch.noteAlive(later + 1);
  expect(watch.hasKilled).toBe(false);
});

test('mentions memory only for a daemon that is gone, and only if the counter has risen', () => {
  const home = newHome(root);
  const memoryKills = setCount(3);
  write('daemon.json', JSON.stringify({ memoryKills }));
  expect(explainKilledDaemon(home)).toBeUndefined();
  setCount(4);
  expect(explainKilledDaemon(home)).toContain('for lack of memory');
  write('daemon.json', JSON.stringify({ ...describeProcess(root), memoryKills }));
  expect(explainKilledDaemon(home)).toBeUndefined();
  write('daemon.json', '{}');
  expect(explainKilledDaemon(home)).toBeUndefined();
});
