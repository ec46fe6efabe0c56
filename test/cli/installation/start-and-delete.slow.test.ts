// A start and `down --delete` overlap. Signals hold the first command at the worst moment.
// @module-tag linux
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, renameSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, expect, onTestFinished, test, vi } from 'vitest';
import {
  isSuspended,
  listChildren,
  signalUnlessGone,
} from '../../../src/core/processes/process-identity.js';
import { findHome } from '../../../src/home/find-home.js';
import { findDaemon } from '../../../src/home/home-processes.js';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { keyspan } from '../../support/daemon/command.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SMALL = ['--hsms', '1', '--port', '0'];
const UP = ['up', '--detach', ...SMALL];
const RESTART = ['restart', ...SMALL];
const DELETE = ['down', '--delete', '--yes'];
const WAIT = { timeout: 40_000, interval: 5 };

async function run(home: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await keyspan(words, { home });
  expect(code, stderr).toBe(0);
  return stdout.toString() + stderr;
}

function createHomePath(): string {
  const home = join(temporaryDirectory(), 'home');
  onTestFinished(async () => void (await keyspan(['down'], { home })));
  return home;
}

/** Runs a command in the background. */
function launch(home: string, [command = '', ...words]: readonly string[], env = process.env) {
  const args = [testedFile('dist/cli/keyspan.cjs'), command, '--home', home, ...words];
  const child = spawn(testedNode(), args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  assert(child.pid);
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = once(child, 'close').then(([code]) => ({ code: code as number | null, stderr }));
  const waitUntilBlocked = () =>
    vi.waitUntil(() => stderr.includes('Waiting for') || child.exitCode !== null, WAIT);
  return { pid: child.pid, ended, waitUntilBlocked };
}

/** Runs a start whose daemon is suspended before it has touched the home. */
async function holdStart(home: string, words: readonly string[]) {
  const preload = join(temporaryDirectory(), 'suspend.cjs');
  const code = "if (process.argv.includes('--ready-fd')) process.kill(process.pid, 'SIGSTOP');";
  writeFileSync(preload, code);
  const start = launch(home, words, { ...process.env, NODE_OPTIONS: `--require "${preload}"` });
  const findSuspended = () => listChildren(start.pid, start.pid).find(isSuspended);
  const daemon = await vi.waitUntil(findSuspended, WAIT);
  onTestFinished(() => signalUnlessGone(daemon, 'SIGCONT'));
  return { start, daemon };
}

function suspend(pid: number): void {
  process.kill(pid, 'SIGSTOP');
  onTestFinished(() => signalUnlessGone(pid, 'SIGCONT'));
}

/** Suspends `down --delete` after the daemon has exited, and before anything is deleted. */
async function holdDeletion(home: string) {
  const daemon = findDaemon(findHome(home));
  assert(daemon);
  suspend(daemon.pid);
  const deletion = launch(home, DELETE);
  await deletion.waitUntilBlocked();
  suspend(deletion.pid);
  process.kill(daemon.pid, 'SIGCONT');
  expect(await waitForExit(daemon.pid, WAIT.timeout)).toBe(true);
  return deletion;
}

test.each([
  { name: 'up', words: UP, first: [], signal: 'SIGCONT', keepsKey: false },
  { name: 'restart', words: RESTART, first: [], signal: 'SIGCONT', keepsKey: false },
  // this daemon deletes the home itself, but must leave the lock
  { name: 'up', words: UP, first: ['--ephemeral'], signal: 'SIGCONT', keepsKey: false },
  { name: 'up', words: UP, first: [], signal: 'SIGKILL', keepsKey: true },
])('$name waits for a deletion that gets $signal, after up $first', async (row) => {
  const home = createHomePath();
  await run(home, ...UP, ...row.first);
  await run(home, 'key', 'create', '--alias', 'old');
  const deletion = await holdDeletion(home);
  const start = launch(home, row.words);
  await start.waitUntilBlocked();
  process.kill(deletion.pid, row.signal);

  expect((await deletion.ended).code).toBe(row.signal === 'SIGKILL' ? null : 0);
  const { code, stderr } = await start.ended;
  expect(code, stderr).toBe(0);
  await run(home, 'key', 'create');
  expect((await run(home, 'key', 'list')).includes('alias/old')).toBe(row.keepsKey);
  expect(stderr).toContain(`kill -CONT ${deletion.pid}`);
});

test.each([
  { name: 'up', words: UP },
  { name: 'up in the foreground', words: ['up', ...SMALL] },
  { name: 'restart', words: RESTART },
])('a deletion waits for $name', async ({ words }) => {
  const home = createHomePath();
  const { start, daemon } = await holdStart(home, words);
  const deletion = launch(home, DELETE);
  await deletion.waitUntilBlocked();
  process.kill(daemon, 'SIGCONT');

  expect(await deletion.ended).toMatchObject({ code: 0 });
  expect(existsSync(home)).toBe(false);
  expect(await start.ended).toMatchObject({ code: 0 });
  expect(await waitForExit(daemon, 0)).toBe(true);
});

test('a deletion waits for the start of keyspan run', async () => {
  const home = createHomePath();
  const { start, daemon } = await holdStart(home, ['run', '--hsms', '1', '--', 'true']);
  const { stderr } = await keyspan([...DELETE, '--timeout', '1'], { home });
  expect(stderr).toContain(`Process ${start.pid} is still starting`);
  process.kill(daemon, 'SIGCONT');
  expect(await start.ended).toMatchObject({ code: 0 });
  expect(existsSync(home)).toBe(false);
});

test('a deletion waits for the daemon of a killed start, and then stops it', async () => {
  const home = createHomePath();
  const { start, daemon } = await holdStart(home, UP);
  process.kill(start.pid, 'SIGKILL');
  const deletion = launch(home, DELETE);
  await deletion.waitUntilBlocked();
  process.kill(daemon, 'SIGCONT');

  const { code, stderr } = await deletion.ended;
  expect([code, stderr]).toEqual([0, expect.stringContaining(`kill -CONT ${daemon}`)]);
  expect([await waitForExit(daemon, 0), existsSync(home)]).toEqual([true, false]);
});

test('deletions of homes that do not exist create no folder', async () => {
  const parent = temporaryDirectory();
  utimesSync(parent, 0, 0);
  await Promise.all(['a', 'a', 'b'].map((name) => run(join(parent, 'homes', name), ...DELETE)));
  // a folder that is removed again would still be in another deletion's way
  expect(statSync(parent).mtimeMs).toBe(0);
});

test('deletions at once all succeed, and leave nothing', async () => {
  const home = createHomePath();
  await run(home, ...UP);
  await Promise.all([1, 2, 3].map(() => run(home, ...DELETE)));
  expect(existsSync(home)).toBe(false);
});

test.each([
  { name: 'up', words: UP },
  { name: 'restart', words: RESTART },
  { name: 'down', words: ['down'] },
])('$name says that the keys of a renamed ephemeral home are gone', async ({ words }) => {
  const [home, moved] = [createHomePath(), createHomePath()];
  await run(home, ...UP, '--ephemeral');
  renameSync(home, moved);
  expect(await run(moved, 'status')).toContain('give the folder its old name again');
  const output = await run(home, ...words);
  expect(output).toContain('It was ephemeral, so its keys are gone.');
  expect(output).not.toContain('keys remain');
});

test('a deletion ends a start that hangs', async () => {
  const home = createHomePath();
  const preload = join(temporaryDirectory(), 'hang.cjs');
  // the daemon's report that it is ready never arrives
  const code = `const fs = require('node:fs');
    const at = process.argv.indexOf('--ready-fd');
    const ready = at < 0 ? undefined : Number(process.argv[at + 1]);
    for (const name of ['writeSync', 'closeSync']) {
      const original = fs[name];
      fs[name] = (fd, ...rest) => (fd === ready ? 0 : original(fd, ...rest));
    }`;
  writeFileSync(preload, code);
  const start = launch(home, UP, { ...process.env, NODE_OPTIONS: `--require "${preload}"` });
  await vi.waitUntil(() => findDaemon(findHome(home)), WAIT);
  await run(home, ...DELETE);
  expect([(await start.ended).code, existsSync(home)]).toEqual([1, false]);
});
