import { createHash } from 'node:crypto';
import { lstatSync, rmSync } from 'node:fs';
import { deadlineIn, hasPassed, pause, waitUntil, type Deadline } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { createExclusively } from '../core/files/exclusive-file.js';
import type { Home } from '../core/home-paths.js';
import { readIdentity } from '../core/processes/process-identity.js';
import { withFile } from '../core/text/input-file.js';
import { describeProcess, findOwnProcess } from './home-processes.js';

const POLL_MS = 100;

/** Makes other restarts and `down` wait, so that they do not act between the stop and the start. */
export async function lockRestart(home: Home, timeoutMs: number): Promise<Disposable> {
  const path = home.restartLock;
  const deadline = deadlineIn(timeoutMs);
  while (!withFile(path, 'written', () => tryLock(home, path))) {
    await waitForRestart(home, deadline);
    if (hasPassed(deadline)) {
      const message = 'Another process is still restarting the installation. Try again later.';
      throw new KeyspanError('KeyspanRefused', message);
    }
    await pause(POLL_MS);
  }
  return { [Symbol.dispose]: () => rmSync(path, { force: true }) };
}

/**
 * Takes a lock that is free, or whose owner was killed. Removing such a stale lock needs a second
 * lock, or else the slower of two processes would remove the new lock of the faster one.
 */
function tryLock(home: Home, path: string): boolean {
  const stale = identifyFile(path);
  if (stale !== undefined) {
    const suffix = createHash('sha256').update(stale).digest('hex').slice(0, 12);
    const guard = `${home.restartLock}.${suffix}`;
    if (findOwnProcess(home, path) || !tryLock(home, guard)) return false;
    if (identifyFile(path) === stale) rmSync(path);
    rmSync(guard);
  }
  return createExclusively(path, JSON.stringify({ v: 1, ...describeProcess(home.root) }));
}

/** Tells a lock from a later one at the same path, which may reuse its inode. */
function identifyFile(path: string): string | undefined {
  const file = lstatSync(path, { throwIfNoEntry: false });
  return file && JSON.stringify([file.ino, file.mtimeMs, readIdentity(path)]);
}

/** @throws KeyspanError KeyspanRefused if a restart is still in progress at the deadline */
export async function waitForRestart(home: Home, deadline: Deadline): Promise<void> {
  const findOwner = (): number | undefined => findOwnProcess(home, home.restartLock)?.pid;
  if (await waitUntil(() => findOwner() === undefined, { deadline, pollMs: POLL_MS })) return;
  const owner = findOwner();
  if (owner === undefined) return;
  const message = `Process ${owner} is still restarting the installation. Try again later.`;
  throw new KeyspanError('KeyspanRefused', message);
}
