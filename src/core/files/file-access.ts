// Who may read a file after it has been replaced (src/core/files/DESIGN.md).
import { fchmodSync, fchownSync, fstatSync, statSync, type Stats } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../errors.js';
import { tryOr } from '../fallback.js';
import { printable } from '../text/printable-text.js';
import { readAcl, type Acl } from './acl.js';

export interface Output {
  /** has no symbolic links */
  readonly path: string;
  /** the path as the user gave it */
  readonly name: string;
  /** only the owner may read the result, whatever the file's mode was */
  readonly isPrivate?: boolean;
  /** for a file that does not exist yet; the umask applies to it */
  readonly mode?: number;
}

export const PRIVATE_MODE = 0o600;
const GROUP_OR_OTHERS = 0o077;
const GROUP = 0o070;
const OTHERS = 0o007;
const GROUP_READS = 0o040;
const OTHERS_READ = 0o004;
const EVERYBODY_READS = GROUP_READS | OTHERS_READ;
const GROUP_OR_OTHERS_WRITE = 0o022;
const STICKY = 0o1000;
const UNCHANGED = -1;

const isOwnFile = ({ uid }: Stats): boolean => uid === process.geteuid?.();

/** With an ACL, the group's bits only limit its entries, so they do not say who may read. */
const mayHideReaders = (mode: number): boolean =>
  (mode & GROUP_READS) !== 0 && (mode & OTHERS_READ) === 0;

/** Such a mode also masks every entry of an ACL. */
const isOwnerOnly = (mode: number): boolean => (mode & GROUP_OR_OTHERS) === 0;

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
 * Gives a private file the group, ACL, mode and owner of the one that it will replace. In any other
 * order, somebody would have access in between, or only the new owner could go on.
 * @throws KeyspanError KeyspanUsage if one of them cannot be kept, and somebody would gain access
 */
export function inheritAccess(fd: number, old: Stats, output: Output): void {
  const { name } = output;
  const wanted = output.isPrivate ? PRIVATE_MODE : old.mode & 0o777;
  using acl = findAcl(output, old.mode);
  const hasAcl = acl?.isEmpty === false && !isOwnerOnly(wanted);
  const mode = keep(fd, old, 'gid') ? wanted : findModeForOtherGroup(wanted, { hasAcl });
  if (mode === undefined) {
    throw refuseOutput(
      name,
      `you cannot keep its group ${old.gid}, so other users would gain access. ` +
        'Write it as a member of that group, or choose another name.',
    );
  }
  try {
    acl?.applyTo(fd);
  } catch (error) {
    if (!isOwnerOnly(mode)) throw refuseAcl(name, 'kept', error);
  }
  setMode(fd, mode);
  const ownerCounts = hasAcl || (old.mode & OTHERS_READ) === 0;
  if (!keep(fd, old, 'uid') && ownerCounts) {
    throw refuseOutput(
      name,
      `it belongs to user ${old.uid}, and you cannot keep that owner. ` +
        'Write it as that user, or choose another name.',
    );
  }
}

/**
 * The members of the new group were among the others, so they get the rights of others.
 * @returns undefined if the old group decides who may read
 */
function findModeForOtherGroup(mode: number, { hasAcl }: { hasAcl: boolean }): number | undefined {
  const likeOthers = (mode & ~GROUP) | ((mode & OTHERS) << 3);
  const hasSameReaders = likeOthers === mode || (mode & EVERYBODY_READS) === EVERYBODY_READS;
  return hasSameReaders && !hasAcl ? likeOthers : undefined;
}

/** @returns undefined if the ACL must not be kept, or is unknown where it can hide no readers */
function findAcl({ path, name, isPrivate }: Output, mode: number): Acl | undefined {
  // an ACL brings its mode with it, which would open a secret for a moment
  if (isPrivate && !isOwnerOnly(mode)) return undefined;
  try {
    return readAcl(path);
  } catch (error) {
    if (mayHideReaders(mode)) throw refuseAcl(name, 'read', error);
    return undefined;
  }
}

const refuseAcl = (name: string, what: 'read' | 'kept', error: unknown): KeyspanError =>
  refuseOutput(
    name,
    `its ACL cannot be ${what}, so other users might gain access. Give it mode 600, or choose ` +
      `another name. The cause: ${(error as Error).message}`,
  );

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
