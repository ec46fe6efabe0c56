// Who may read a file after it has been replaced (src/core/files/DESIGN.md).
import { fchmodSync, fchownSync, fstatSync, statSync, type Stats } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../errors.js';
import { tryOr } from '../fallback.js';
import { printable } from '../text/printable-text.js';

export const PRIVATE_MODE = 0o600;
const GROUP_READS = 0o040;
const OTHERS_READ = 0o004;
const GROUP_OR_OTHERS_WRITE = 0o022;
const STICKY = 0o1000;
const UNCHANGED = -1;

export const isOwnFile = ({ uid }: Stats): boolean => uid === process.geteuid?.();

/** With an ACL, the group's bits only limit its entries, so they do not say who may read. */
export const mayHideAcl = ({ mode }: Stats): boolean =>
  (mode & GROUP_READS) !== 0 && (mode & OTHERS_READ) === 0;

export const refuseOutput = (name: string, why: string): KeyspanError =>
  new KeyspanError('KeyspanUsage', `The file ${printable(name)} was not replaced: ${why}`);

/**
 * Refuses a file, link or FIFO that a stranger has put into a folder such as /tmp. This is the rule
 * of Linux's `fs.protected_regular`, which may be off, and which no rename obeys.
 * @param path its folder has no symbolic links
 * @throws KeyspanError KeyspanUsage
 */
export function refusePlanted(path: string, found: Stats): void {
  if (isOwnFile(found)) return;
  const folder = statSync(dirname(path));
  const isShared = (folder.mode & STICKY) !== 0 && (folder.mode & GROUP_OR_OTHERS_WRITE) !== 0;
  if (!isShared || found.uid === folder.uid) return;
  throw refuseOutput(
    path,
    `user ${found.uid} has put it into a shared folder, and could read the output. ` +
      'Choose another name or folder.',
  );
}

/**
 * Gives a private file the owner and the group of the one that it will replace, and then `mode`.
 * @throws KeyspanError KeyspanUsage if either cannot be kept, and somebody would gain access
 */
export function inheritAccess(fd: number, old: Stats, mode: number, name: string): void {
  const groupCounts = ((mode >> 3) & 0o7) !== (mode & 0o7);
  if (!keep(fd, old, 'gid') && groupCounts) {
    throw refuseOutput(
      name,
      `you cannot keep its group ${old.gid}, so other users would gain access. ` +
        'Write it as a member of that group, or choose another name.',
    );
  }
  // the mode comes before the owner, who alone may change it
  setMode(fd, mode);
  if (!keep(fd, old, 'uid') && (old.mode & OTHERS_READ) === 0) {
    throw refuseOutput(
      name,
      `only user ${old.uid} may read it, and you cannot keep that owner. ` +
        'Write it as that user, or choose another name.',
    );
  }
}

/** Some file systems ignore a change of owner, so only the result counts. */
function keep(fd: number, old: Stats, id: 'uid' | 'gid'): boolean {
  if (fstatSync(fd)[id] === old[id]) return true;
  const ids = { uid: UNCHANGED, gid: UNCHANGED, [id]: old[id] };
  tryOr(() => fchownSync(fd, ids.uid, ids.gid), undefined);
  return fstatSync(fd)[id] === old[id];
}

/** A file system without modes gives all files the same one, and may refuse `chmod`. */
export function setMode(fd: number, mode: number): void {
  if ((fstatSync(fd).mode & 0o777) !== mode) fchmodSync(fd, mode);
}
