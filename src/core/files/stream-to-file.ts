import { accessSync, constants, fstatSync, lstatSync, write, type Stats } from 'node:fs';
import { rename } from 'node:fs/promises';
import { promisify } from 'node:util';
import { unlessAborted } from '../tasks/abortable.js';
import { toFileError, withFile, withFileAsync } from '../text/input-file.js';
import { printable } from '../text/printable-text.js';
import {
  inheritAccess,
  isOwnFile,
  mayHideAcl,
  PRIVATE_MODE,
  refusePlanted,
  setMode,
} from './file-access.js';
import { fsyncInThread } from './flush.js';
import { changedMeanwhile, openForCopy } from './in-place-file.js';
import { findNewFileMode, PartialFile } from './partial-file.js';

const writeTo = promisify(write);

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

interface Replacement {
  /** has no symbolic links */
  readonly path: string;
  /** the path as the user gave it */
  readonly name: string;
  /** only the owner may read the result, whatever the file's mode was */
  readonly isPrivate?: boolean;
  /** has no effect once the complete result is being put in place */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Creates or replaces a file once all its data has arrived, and gives nobody new access to it
 * (src/core/files/DESIGN.md).
 * @returns the number of bytes written
 * @throws FileError, KeyspanError KeyspanUsage, the source's error, or the signal's reason
 */
export async function replaceWithStream(source: Chunks, target: Replacement): Promise<number> {
  const { name, signal } = target;
  signal?.throwIfAborted();
  const before = withFile(name, 'written', () => examine(target));
  const partial = withFile(name, 'written', () => new PartialFile(target.path));
  const writing = writeAndFlush(source, partial.fd, name);
  try {
    const bytes = await unlessAborted(writing, signal);
    await withFileAsync(name, 'written', () => putInPlace(partial, target, before));
    return bytes;
  } finally {
    partial.discard(writing);
  }
}

const needsCopy = ({ isPrivate }: Replacement, old: Stats): boolean =>
  !isPrivate && mayHideAcl(old);

/** @returns undefined if there is no file yet */
function examine(target: Replacement): Stats | undefined {
  const found = lstatSync(target.path, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  if (!found.isFile()) throw changedMeanwhile(target.name);
  refusePlanted(target.path, found);
  if (needsCopy(target, found) && !isOwnFile(found)) accessSync(target.path, constants.W_OK);
  return found;
}

async function writeAndFlush(source: Chunks, fd: number, name: string): Promise<number> {
  const bytes = await writeAll(source, fd, name);
  await withFileAsync(name, 'written', () => fsyncInThread(fd));
  return bytes;
}

/** Decides by what is at the path now, because the data may have taken long. */
async function putInPlace(
  partial: PartialFile,
  target: Replacement,
  before: Stats | undefined,
): Promise<void> {
  const { path, name, isPrivate } = target;
  const old = examine(target);
  if (old === undefined) {
    // a file that was deleted meanwhile may have had fewer readers than a new one
    if (!isPrivate && before === undefined) setMode(partial.fd, findNewFileMode(path));
    return await rename(partial.path, path);
  }
  if (old.uid !== before?.uid && old.uid !== fstatSync(partial.fd).uid)
    throw changedMeanwhile(name);
  if (needsCopy(target, old)) return await copyInPlace(partial, target, old);
  inheritAccess(partial.fd, old, isPrivate ? PRIVATE_MODE : old.mode & 0o777, name);
  await rename(partial.path, path);
}

async function copyInPlace(
  partial: PartialFile,
  { path, name }: Replacement,
  old: Stats,
): Promise<void> {
  using file = openForCopy(path, old);
  try {
    await partial.copyInto(file.fd);
  } catch (cause) {
    const error = toFileError(cause, name, 'written') ?? (cause as Error);
    error.message += `. It is now incomplete. The whole result is in ${printable(partial.path)}`;
    throw error;
  }
}

/** @throws FileError that names the file as `name`, or the source's error */
export async function writeAll(source: Chunks, fd: number, name: string): Promise<number> {
  let bytes = 0;
  for await (const chunk of source) {
    await withFileAsync(name, 'written', async () => {
      for (let at = 0; at < chunk.length;) {
        at += (await writeTo(fd, chunk, at, chunk.length - at)).bytesWritten;
      }
    });
    bytes += chunk.length;
  }
  return bytes;
}
