// Identities of files that can be stored, and compared after a reboot. A new file may get the inode
// of a deleted one, but not its time of creation. Device numbers are left out, because they change.
import { statSync, type BigIntStats } from 'node:fs';
import { tryOr } from '../fallback.js';

export const formatIdentity = ({ ino, birthtimeNs }: BigIntStats): string =>
  `${ino}:${birthtimeNs}`;

/**
 * Where a file system has no creation times, Node reports zero or the time of the last change. A
 * file that has not changed yet looks the same.
 */
export const hasCreationTime = ({ birthtimeNs, ctimeNs }: BigIntStats): boolean =>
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
