// @module-tag strace
// @module-tag linux
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Starts an installation under strace, which records its flushes and deletions. */
async function startTraced(...options: string[]) {
  const work = temporaryDirectory();
  const home = join(work, 'home');
  const trace = join(work, 'trace');
  const tracing = ['-f', '-y', '--seccomp-bpf', '-e', 'trace=/sync$|^unlink', '-o', trace];
  const up = ['up', '--home', home, '--port', '0', '--hsms', '1', ...options];
  const command = [testedNode(), testedFile('dist/cli/keyspan.cjs'), ...up];
  const exited = once(spawn('strace', [...tracing, ...command], { stdio: 'ignore' }), 'exit');
  onTestFinished(async () => {
    await keyspan(['down'], { home });
    await exited;
  });
  const run = async (...words: string[]) => (await keyspan(words, { home })).code;
  await expect.poll(() => run('key', 'create'), { timeout: 60_000, interval: 500 }).toBe(0);
  return { home, run, readCalls: () => readFileSync(trace, 'utf8') };
}

test('a key and a backup are flushed with their folders, before the store commits', async () => {
  const { run, readCalls } = await startTraced();
  for (const { words, paths } of [
    { words: ['key', 'create'], paths: [/\.object>/, /tokens\/[\w-]+>/] },
    { words: ['backup', 'create'], paths: [/\.backup>/, /backups>/] },
  ]) {
    const start = readCalls().length;
    expect(await run(...words)).toBe(0);
    const calls = readCalls().slice(start);
    const beforeCommit = calls.slice(0, Math.max(0, calls.lastIndexOf('/store/')));
    for (const path of paths) expect(beforeCommit).toMatch(path);
  }
});

test('a changed user is on the disk before its old object is deleted', async () => {
  const { home, readCalls } = await startTraced();
  const change = (input: string) => keyspan(['user', 'change-password', 'admin'], { home, input });
  const start = readCalls().length;
  expect(await change('another-password\n')).toMatchObject({ code: 0 });
  const calls = readCalls().slice(start);
  const deletion = calls.search(/unlink.*\.object"/);
  expect(deletion).toBeGreaterThan(0);
  expect(calls.slice(0, deletion)).toMatch(/fsync.*\.object>/);
  expect(calls.slice(deletion)).toMatch(/fsync.*tokens\/[\w-]+>/);
});

test('a temporary installation flushes nothing', async () => {
  const { run, readCalls } = await startTraced('--ephemeral');
  expect(await run('backup', 'create')).toBe(0);
  expect(readCalls()).toContain('unlink');
  expect(readCalls()).not.toContain('sync(');
});
