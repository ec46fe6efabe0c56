// Identities of files that can be stored, and compared after a reboot. A new file may get the inode
// of a deleted one, but not its time of creation. Device numbers are left out, because they change.
import { readFileSync, statSync, type BigIntStats } from 'node:fs';
import { dirname } from 'node:path';
import { tryOr } from '../fallback.js';

const formatIdentity = ({ ino, birthtimeNs }: BigIntStats): string => `${ino}:${birthtimeNs}`;

/**
 * Where a file system has no creation times, Node reports zero or the time of the last change. A
 * file that has not changed yet looks the same.
 */
const hasCreationTime = ({ birthtimeNs, ctimeNs }: BigIntStats): boolean =>
  birthtimeNs > 0n && birthtimeNs !== ctimeNs;

/** @returns undefined if the folder cannot be examined */
export function identifyFolder(path: string): string | undefined {
  const folder = tryOr(() => statSync(path, { bigint: true }), undefined);
  return folder && (hasCreationTime(folder) ? formatIdentity(folder) : `${folder.ino}:`);
}

/** Compares only the inodes if one of the identities has no time of creation. */
export const isSameFolder = (first: string, second: string): boolean =>
  first === second ||
  (first.endsWith(':') && second.startsWith(first)) ||
  (second.endsWith(':') && first.startsWith(second));

/** Whether two paths lead to one file or folder now, as a symbolic link or a bind mount does. */
export function leadToSameFile(first: string, second: string): boolean {
  const examine = (path: string) => tryOr(() => statSync(path, { bigint: true }), undefined);
  const [found, other] = [examine(first), examine(second)];
  return found !== undefined && found.dev === other?.dev && found.ino === other.ino;
}

const readMounts = (): string => tryOr(() => readFileSync('/proc/self/mountinfo', 'utf8'), '');

/**
 * @param path without symbolic links
 * @param mounts Linux's list, which alone shows a bind mount within one file system
 * @throws the file system's error
 */
export function findMountPoint(path: string, mounts = readMounts()): string {
  const parent = dirname(path);
  if (parent === path || statSync(parent).dev !== statSync(path).dev) return path;
  return isListedAsMount(path, mounts) ? path : findMountPoint(parent, mounts);
}

/** Whether Linux lists this file or folder, whose path has no symbolic links, as a mount point. */
export function isListedAsMount(path: string, mounts = readMounts()): boolean {
  const toOctal = (character: string): string =>
    `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`;
  const escaped = path.replaceAll(/[ \t\n\\]/g, toOctal);
  return mounts.split('\n').some((mount) => mount.split(' ')[4] === escaped);
}

/** Unlike `existsSync`, this does not take a file that cannot be examined for a missing one. */
export const isMissing = (path: string): boolean =>
  tryOr(() => statSync(path, { throwIfNoEntry: false }) === undefined, false);
