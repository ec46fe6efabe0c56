import { fstatSync, lstatSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { refusePlanted } from './file-access.js';

/** What a path that the user gave refers to. */
export type FileTarget =
  /** a regular file, or none yet; `path` has no symbolic links */
  | { readonly kind: 'file'; readonly path: string; readonly exists: boolean }
  /** a file or socket that this process has open; reopening it would lose its position */
  | { readonly kind: 'descriptor'; readonly fd: number }
  /** a pipe, a device or another process's open file, which must not be replaced or truncated */
  | { readonly kind: 'stream'; readonly path: string }
  | { readonly kind: 'folder' };

const DESCRIPTOR = /^(?:\/dev|\/proc\/(\d+)(?:\/task\/\d+)?)\/fd\/(\d+)$/;

/**
 * Follows symbolic links one by one, because `realpath` would go past /dev/fd/N to the file that
 * the shell has opened, and fails for a link to a file that does not exist yet.
 * @param options.isSecret refuses what another user has planted in a shared folder
 * @throws the system's error; KeyspanError KeyspanUsage
 */
export function findTarget(given: string, { isSecret = false } = {}): FileTarget {
  // this fails for a loop of links
  const found = statSync(given, { throwIfNoEntry: false });
  if (found?.isDirectory() || given.endsWith('/')) return { kind: 'folder' };
  for (let next = given; ;) {
    const folder = realpathSync.native(dirname(next));
    const path = join(folder, basename(next));
    const [, pid = process.pid, fd] = DESCRIPTOR.exec(path) ?? [];
    if (fd !== undefined) {
      return Number(pid) === process.pid ? ownDescriptor(Number(fd), path) : stream(path);
    }
    const entry = lstatSync(path, { throwIfNoEntry: false });
    if (entry && isSecret) refusePlanted(path, entry);
    if (!entry?.isSymbolicLink()) {
      if (found && !found.isFile()) return stream(path);
      return { kind: 'file', path, exists: found !== undefined };
    }
    const link = readlinkSync(path);
    next = isAbsolute(link) ? link : `${folder}/${link}`;
  }
}

const stream = (path: string): FileTarget => ({ kind: 'stream', path });

function ownDescriptor(fd: number, path: string): FileTarget {
  const found = fstatSync(fd);
  // a pipe is reopened, since its descriptor may be non-blocking
  return fd <= 2 || found.isFile() || found.isSocket() ? { kind: 'descriptor', fd } : stream(path);
}
