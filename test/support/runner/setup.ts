// Runs before each test file. Most files share their process with earlier ones.
import { randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { takeCoverage } from 'node:v8';
import * as fc from 'fast-check';
import { afterAll, beforeEach, expect, inject, TestRunner } from 'vitest';
import { findTier, listToolLines, readTags } from '../../../scripts/testing/test-files.mjs';
import { LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import { fuzzSeed } from '../faults/mutation.js';
import { readCpuSeconds } from './cpu-time.js';
import { linkPrograms } from './declared-programs.js';

const { file } = TestRunner.getCurrentSuite();
const cpuSecondsBefore = readCpuSeconds();
// the first hook runs last, when the file's own hooks have stopped its daemons
afterAll(() => {
  file.meta['cpuSeconds'] = readCpuSeconds() - cpuSecondsBefore;
});

const { env } = process;
const [before, limits] = [{ ...env }, { ...LIMITS }];
// a file may change its variables and lower limits, but the next one must not inherit that
afterAll(() => {
  for (const name of Object.keys(env)) if (!(name in before)) delete env[name];
  Object.assign(env, before);
  Object.assign(LIMITS, limits);
  // Node.js writes a process's coverage when it exits, but vitest ends its workers with a signal
  if (env['NODE_V8_COVERAGE']) takeCoverage();
});

const path = relative(packageFile('.'), expect.getState().testPath ?? '');
const tags = [...readTags(path), ...(inject('isThroughFollower') ? ['etcd'] : [])];
const lines = listToolLines(tags);
env['PATH'] = linkPrograms(lines);
// SoftHSM rewrites a file for each attribute, which is much slower on a disk
if (inject('memoryFolder') && !tags.includes('disk')) env['TMPDIR'] = inject('memoryFolder');
if (findTier(path) === 'default' && !path.startsWith('test/tour/')) {
  const mark = join(tmpdir(), `keyspan-daemon-mark-${randomUUID()}`);
  env['TESTS_DAEMON_MARK'] = mark;
  env['NODE_OPTIONS'] = `--require "${packageFile('test/support/runner/no-daemon.cjs')}"`;
  afterAll(() => {
    if (!existsSync(mark)) return;
    rmSync(mark);
    throw new Error('This file starts a daemon, so name it *.slow.test.ts.');
  });
}
// tools are installed before any file is loaded, so their tags are read from its text
beforeEach(({ task }) => {
  const unread = listToolLines(task.tags ?? []).find((line) => !lines.includes(line));
  if (unread) throw new Error(`Write the tag as { tags: '${unread.tag}' }, or as a module tag.`);
});

// vitest shows what was written to the console only if a test fails
for (const stream of [process.stdout, process.stderr]) {
  stream.write = (text: unknown, ...rest: unknown[]): boolean => {
    globalThis.console.log(String(text).trimEnd());
    for (const done of rest) if (typeof done === 'function') process.nextTick(done);
    return true;
  };
}

// fast-check would otherwise take a new seed in each run, and the same commit could pass and fail
fc.configureGlobal({ seed: fuzzSeed() });

/** `toEqual` would treat each byte as a property of an object, and take seconds for 200 KB. */
function haveSameBytes(one: unknown, other: unknown): boolean | undefined {
  if (!(one instanceof Uint8Array && other instanceof Uint8Array)) return undefined;
  return one.constructor === other.constructor ? Buffer.compare(one, other) === 0 : undefined;
}
globalThis[Symbol.for('keyspan.bytes')] ??= [expect.addEqualityTesters([haveSameBytes])];
