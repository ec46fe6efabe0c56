// Writes and reads the file of a home's lock (src/home/DESIGN.md).
import { randomBytes } from 'node:crypto';
import { linkSync, lstatSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import {
  identify,
  isRunning,
  readIdentity,
  type ProcessIdentity,
} from '../core/processes/process-identity.js';
import { leaveToOwner } from './home-owner.js';
import { describeProcess, findDaemon, findOwnProcess, namesAnotherHome } from './home-processes.js';
import { readRecordedField } from './recorded-field.js';

const ACTIVITIES = ['starting', 'restarting', 'deleting'] as const;

/** What the holder of the lock is doing to the installation. */
export type Activity = (typeof ACTIVITIES)[number];

export interface Holder {
  readonly pid: number;
  readonly activity: Activity;
}

/** The process that holds the lock, if any does. */
export function findHolder(home: Home, path = home.lock): Holder | undefined {
  const holder = findOwnProcess(home, path) ?? findUnrecordedDaemon(home, path);
  if (!holder || isCopiedFile(path)) return undefined;
  const recorded = readRecordedField(path, 'activity');
  const activity = ACTIVITIES.find((known) => known === recorded) ?? 'restarting';
  return { pid: holder.pid, activity };
}

/** The daemon that a killed holder has started, for as long as `down` could not find it. */
function findUnrecordedDaemon(home: Home, path: string): ProcessIdentity | undefined {
  const daemon = readRecordedField(path, 'daemon') as ProcessIdentity | undefined;
  if (!daemon || !isRunning(daemon) || findDaemon(home)) return undefined;
  const named = readRecordedField(path, 'home');
  return typeof named === 'string' && namesAnotherHome(home, named) ? undefined : daemon;
}

/** A saved home may bring back a lock that a process which is still running has long released. */
function isCopiedFile(path: string): boolean {
  const recorded = readRecordedField(path, 'inode');
  return recorded !== undefined && recorded !== tryOr(() => readInode(path), undefined);
}

const readInode = (path: string): string => String(statSync(path, { bigint: true }).ino);

/** Tells a lock from a later one at the same path, which may reuse its inode. */
export function identifyLockFile(path: string): string | undefined {
  const file = lstatSync(path, { throwIfNoEntry: false });
  return file && JSON.stringify([file.ino, file.mtimeMs, readIdentity(path)]);
}

/** @returns false if the file exists */
export function createLockFile(home: Home, path: string, activity: Activity): boolean {
  try {
    // unlike a rename, a link never replaces a file that another process has just created
    withDraft(home, { activity }, (draft) => linkSync(draft, path));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** Only the holder may call this. */
export function addDaemonToLockFile(home: Home, activity: Activity, pid: number): void {
  withDraft(home, { activity, daemon: identify(pid) }, (draft) => renameSync(draft, home.lock));
}

/** Writes the whole record under another name, so that nobody reads a part of it. */
function withDraft(home: Home, fields: object, publish: (draft: string) => void): void {
  const draft = `${home.lock}.${randomBytes(6).toString('hex')}`;
  try {
    writeFileSync(draft, '', { mode: 0o600, flag: 'wx' });
    const record = { v: 1, ...describeProcess(home.root), ...fields, inode: readInode(draft) };
    writeFileSync(draft, JSON.stringify(record), { flag: 'r+' });
    leaveToOwner(draft);
    publish(draft);
  } finally {
    rmSync(draft, { force: true });
  }
}
