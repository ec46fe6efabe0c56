// Lets starts, restarts and deletions of a home take turns (src/home/DESIGN.md).
import { createHash } from 'node:crypto';
import { mkdirSync, rmdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { deadlineIn, hasPassed, pause, waitUntil, type Deadline } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import { isSuspended } from '../core/processes/process-identity.js';
import { toFileError } from '../core/text/input-file.js';
import {
  addDaemonToLockFile,
  createLockFile,
  findHolder,
  identifyLockFile,
  type Activity,
  type Holder,
} from './lock-file.js';

const POLL_MS = 50;
/** how often to try if other processes keep deleting the folder or the lock's draft */
const TRIES_MAX = 10;

let tellWait: ((text: string) => void) | undefined;

/** Lets a command say which process it is waiting for. Libraries stay silent. */
export function reportLockWaits(tell: ((text: string) => void) | undefined): void {
  tellWait = tell;
}

/** One process's turn in a home. It is safe to dispose it more than once. */
export class HomeLock implements Disposable {
  readonly #home: Home;
  readonly #activity: Activity;
  /** undefined unless this object has written the lock's file, and not yet removed it */
  #file: string | undefined;
  /** the outermost folder that was created only to hold the lock */
  #createdFolder: string | undefined;

  private constructor(home: Home, activity: Activity) {
    this.#home = home;
    this.#activity = activity;
  }

  /**
   * Waits until no other process holds the lock, and takes it.
   * @throws KeyspanError KeyspanRefused after `timeoutMs`; the reason of `signal`
   */
  static async take(
    home: Home,
    activity: Activity,
    { timeoutMs, signal }: { timeoutMs: number; signal?: AbortSignal },
  ): Promise<HomeLock> {
    const lock = new HomeLock(home, activity);
    const deadline = deadlineIn(timeoutMs);
    const reportWait = createWaitReporter(activity);
    while (!lock.#tryToTake()) {
      const holder = findHolder(home);
      if (hasPassed(deadline)) throw stillHeld(holder);
      if (holder) reportWait(holder);
      await pause(POLL_MS, signal);
      signal?.throwIfAborted();
    }
    return lock;
  }

  /**
   * Without a way to write the file, a command goes on as soon as nobody else holds the lock. A
   * home on a full disk must remain deletable, and a start explains such a problem better.
   */
  #tryToTake(): boolean {
    const home = this.#home;
    for (let tries = 1; tries <= TRIES_MAX; tries += 1) {
      try {
        const created = mkdirSync(home.root, { recursive: true, mode: 0o700 });
        this.#createdFolder ??= created;
        if (!tryLock(home, home.lock, this.#activity)) return false;
        this.#file = identifyLockFile(home.lock);
        return true;
      } catch (error) {
        const failure = toFileError(error, home.lock, 'written');
        if (!failure) throw error;
        // a restart must not stop a daemon that it could not start again
        if (failure.code !== 'ENOENT' && this.#activity === 'restarting') throw failure;
        if (failure.code !== 'ENOENT') break;
      }
    }
    return findHolder(home) === undefined;
  }

  #isHeld(): boolean {
    const current = tryOr(() => identifyLockFile(this.#home.lock), undefined);
    return current !== undefined && current === this.#file;
  }

  /** If this process is killed, the lock lasts until its new daemon can be found and stopped. */
  shareWithDaemon(pid: number | undefined): void {
    if (pid === undefined || !this.#isHeld()) return;
    // the daemon reports a full disk
    tryOr(() => addDaemonToLockFile(this.#home, this.#activity, pid), undefined);
    this.#file = identifyLockFile(this.#home.lock);
  }

  /** For an ephemeral home, whose folder goes with its daemon. */
  removeFolderIfEmpty(): void {
    this.#createdFolder ??= this.#home.root;
  }

  [Symbol.dispose](): void {
    const { root, lock } = this.#home;
    if (this.#isHeld()) rmSync(lock, { force: true });
    // the lock has kept the folder of a deleted home from becoming empty
    const outermost = this.#createdFolder ?? (this.#activity === 'deleting' ? root : undefined);
    if (outermost !== undefined) removeEmptyFolders(root, outermost);
    this.#file = undefined;
    this.#createdFolder = undefined;
  }
}

/**
 * Takes a lock that is free, or whose owner was killed. Removing such a stale lock needs a second
 * lock, or else the slower of two processes would remove the new lock of the faster one.
 */
function tryLock(home: Home, path: string, activity: Activity): boolean {
  const stale = identifyLockFile(path);
  if (stale !== undefined) {
    const suffix = createHash('sha256').update(stale).digest('hex').slice(0, 12);
    const guard = `${home.lock}.${suffix}`;
    if (findHolder(home, path) || !tryLock(home, guard, activity)) return false;
    if (identifyLockFile(path) === stale) rmSync(path, { force: true });
    rmSync(guard, { force: true });
  }
  return createLockFile(home, path, activity);
}

function removeEmptyFolders(innermost: string, outermost: string): void {
  for (let folder = innermost; folder.length >= outermost.length; folder = dirname(folder)) {
    try {
      rmdirSync(folder);
    } catch {
      // it is in use, or a link or a mount point
      return;
    }
  }
}

/**
 * Keeps `down` from acting between the stop and the start of a restart. It does not wait for any
 * other holder, so that it can always end a start that hangs.
 * @throws KeyspanError KeyspanRefused if a restart is still in progress at the deadline
 */
export async function waitForRestart(home: Home, deadline: Deadline): Promise<void> {
  const isOver = (): boolean => findHolder(home)?.activity !== 'restarting';
  if (!(await waitUntil(isOver, { deadline, pollMs: POLL_MS }))) throw stillHeld(findHolder(home));
}

/** @returns false if a start is still in progress at the deadline */
export function waitForStart(home: Home, deadline: Deadline): Promise<boolean> {
  const reportWait = createWaitReporter('deleting');
  const isOver = (): boolean => {
    const holder = findHolder(home);
    if (holder?.activity !== 'starting') return true;
    reportWait(holder);
    return false;
  };
  return waitUntil(isOver, { deadline, pollMs: POLL_MS });
}

/** Equal commands are often run at once, so they wait for each other silently. */
function createWaitReporter(own: Activity): (holder: Holder) => void {
  let previous: string | undefined;
  return ({ pid, activity }) => {
    const resumption = adviseResumption(pid);
    if (activity === own && resumption === undefined) return;
    const wait = `Waiting for process ${pid}, which is ${activity} the installation.`;
    const text = resumption === undefined ? wait : `${wait} ${resumption}`;
    if (text !== previous) tellWait?.(text);
    previous = text;
  };
}

const adviseResumption = (pid: number): string | undefined =>
  isSuspended(pid) ? `It is suspended. To resume it: kill -CONT ${pid}` : undefined;

function stillHeld(holder: Holder | undefined): KeyspanError {
  const problem = holder
    ? `Process ${holder.pid} is still ${holder.activity} the installation.`
    : 'Another process is still starting or deleting the installation.';
  const advice = (holder && adviseResumption(holder.pid)) ?? 'Try again later.';
  return new KeyspanError('KeyspanRefused', `${problem} ${advice}`);
}
