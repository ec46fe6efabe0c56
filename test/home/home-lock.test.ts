import { spawnSync } from 'node:child_process';
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { deadlineIn } from '../../src/core/deadline.js';
import { newHome, type Home } from '../../src/core/home-paths.js';
import { findRunning, ownIdentity } from '../../src/core/processes/process-identity.js';
import { removeHome } from '../../src/home/home-contents.js';
import { HomeLock, waitForRestart } from '../../src/home/home-lock.js';
import { createLockFile, findHolder, type Activity } from '../../src/home/lock-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

vi.mock('../../src/core/processes/process-identity.js', { spy: true });
vi.mock('../../src/home/lock-file.js', { spy: true });

const ACTIVITIES = ['starting', 'restarting', 'deleting'] as const;
const KILLED = { pid: process.pid, startedAt: '1' };

const take = (home: Home, activity: Activity = 'starting'): Promise<HomeLock> =>
  HomeLock.take(home, activity, { timeoutMs: 0 });

function createHome(): Home {
  const home = newHome(temporaryDirectory());
  mkdirSync(home.secrets);
  return home;
}

const writeLock = (home: Home, fields: object): void =>
  writeFileSync(home.lock, JSON.stringify({ v: 1, ...fields }));

test.each(ACTIVITIES)('a process that is %s keeps all others out', async (activity) => {
  const home = createHome();
  using _ = await take(home, activity);
  const message = `Process ${process.pid} is still ${activity} the installation.`;
  for (const other of ACTIVITIES) await expect(take(home, other)).rejects.toThrow(message);
});

test.each(['starting', 'deleting'] as const)('down does not wait for %s', async (activity) => {
  const home = createHome();
  using _ = await take(home, activity);
  await expect(waitForRestart(home, deadlineIn(0))).resolves.toBeUndefined();
});

test.each([
  ['a holder that names no activity', ownIdentity(), 'restarting'],
  ['a killed start', { ...KILLED, activity: 'starting' }, undefined],
  ['its daemon', { ...KILLED, activity: 'starting', daemon: ownIdentity() }, 'starting'],
  ['its killed daemon', { ...KILLED, activity: 'starting', daemon: KILLED }, undefined],
  ['nobody', {}, undefined],
])('the lock of %s', (_, fields, activity) => {
  const home = createHome();
  writeLock(home, fields);
  expect(findHolder(home)?.activity).toBe(activity);
});

test('the daemon of a killed start holds the lock only until it can be found', () => {
  const home = createHome();
  writeLock(home, { ...KILLED, daemon: ownIdentity() });
  writeFileSync(home.daemonRecord, JSON.stringify(ownIdentity()));
  expect(findHolder(home)).toBeUndefined();
});

test('only one of two commands takes over the lock of a killed one', async () => {
  const home = newHome(temporaryDirectory());
  writeLock(home, KILLED);
  let second: Promise<Disposable> | undefined;
  // the second one overtakes the first, which has just found the owner dead
  vi.mocked(findRunning).mockImplementationOnce(() => void (second = take(home)));
  await expect(take(home)).rejects.toThrow('is still starting');
  (await second)?.[Symbol.dispose]();
  expect(readdirSync(home.root)).toEqual([]);
});

test.each([
  ['copied', (from: string, to: string) => spawnSync('cp', ['-a', from, to])],
  ['linked', linkSync],
])('a lock that was %s into another home is free there', async (_, copy) => {
  const [home, other] = [createHome(), createHome()];
  using lock = await take(home);
  lock.shareWithDaemon(process.pid);
  copy(home.lock, other.lock);
  expect([findHolder(home)?.pid, findHolder(other)]).toEqual([process.pid, undefined]);
});

test('a lock that comes back with a saved home is free, although its holder runs', async () => {
  const home = createHome();
  const saved = join(home.root, 'saved');
  const lock = await take(home);
  writeFileSync(saved, readFileSync(home.lock));
  lock[Symbol.dispose]();
  renameSync(saved, home.lock);
  expect(findHolder(home)).toBeUndefined();
});

test('the lock outlasts a deletion, and the folder goes with it', async () => {
  const home = createHome();
  const lock = await take(home, 'deleting');
  expect(removeHome(home)).toEqual([]);
  await expect(take(home)).rejects.toThrow('is still deleting');
  lock[Symbol.dispose]();
  expect(existsSync(home.root)).toBe(false);
});

test.each(ACTIVITIES)('%s leaves no folder that only the lock has needed', async (activity) => {
  const folder = temporaryDirectory();
  (await take(newHome(join(folder, 'new/home')), activity))[Symbol.dispose]();
  expect(readdirSync(folder)).toEqual([]);
});

test("a holder that has lost the lock leaves its successor's", async () => {
  const home = createHome();
  const first = await take(home);
  rmSync(home.lock);
  using _ = await take(home, 'deleting');
  // both holders are this process, so only time tells their files apart
  utimesSync(home.lock, 1, 1);
  first[Symbol.dispose]();
  expect(findHolder(home)?.activity).toBe('deleting');
});

test('a full disk does not prevent a deletion', async () => {
  vi.mocked(createLockFile).mockImplementationOnce(() => {
    throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' });
  });
  const home = createHome();
  using _ = await take(home, 'deleting');
  expect(findHolder(home)).toBeUndefined();
});

test('a link to nowhere does not keep a command waiting', async () => {
  const home = newHome(join(temporaryDirectory(), 'link'));
  symlinkSync('missing', home.root);
  await expect(take(home, 'deleting')).resolves.toBeInstanceOf(HomeLock);
});

test('a signal ends the wait', async () => {
  const home = createHome();
  using _ = await take(home);
  const limits = { timeoutMs: 600_000, signal: AbortSignal.abort(new Error('interrupted')) };
  await expect(HomeLock.take(home, 'starting', limits)).rejects.toThrow('interrupted');
});
