// A new file survives a power failure only after both the file and its folder have been flushed.
import { closeSync, cpSync, fsync, fsyncSync, mkdirSync, openSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

export const fsyncInThread = promisify(fsync);

/** The path was deleted in the meantime, or its file system cannot flush it. */
const HARMLESS_CODES = ['ENOENT', 'EINVAL', 'ENOTSUP'];
/** A user may write to a folder that they cannot open, and file systems refuse in many ways. */
const HARMLESS_FOLDER_CODES = [...HARMLESS_CODES, 'EACCES', 'EPERM', 'EBADF', 'EISDIR', 'ENOSYS'];

const hasCode = (error: unknown, codes: readonly string[]): boolean =>
  codes.includes((error as NodeJS.ErrnoException).code ?? '');

async function flush(path: string, harmless: readonly string[]): Promise<void> {
  try {
    using file = open(path);
    await fsyncInThread(file.descriptor);
  } catch (error) {
    if (!hasCode(error, harmless)) throw error;
  }
}

function flushSync(path: string, harmless: readonly string[]): void {
  try {
    using file = open(path);
    fsyncSync(file.descriptor);
  } catch (error) {
    if (!hasCode(error, harmless)) throw error;
  }
}

/** Flushes a file, or the names in a folder of the home, without blocking the event loop. */
export const flushPath = (path: string): Promise<void> => flush(path, HARMLESS_CODES);
export const flushPathSync = (path: string): void => flushSync(path, HARMLESS_CODES);

/** Flushes the list of names in any folder, if that is possible. An error of the disk is thrown. */
export const flushFolder = (path: string): Promise<void> => flush(path, HARMLESS_FOLDER_CODES);
export const flushFolderSync = (path: string): void => flushSync(path, HARMLESS_FOLDER_CODES);

/** Creates a folder and its missing parents, so that they survive a power failure. */
export function createFlushedFolder(path: string): void {
  const first = mkdirSync(path, { recursive: true });
  if (first === undefined) return;
  const { length } = resolve(first);
  for (let folder = resolve(path); folder.length >= length; folder = dirname(folder)) {
    flushFolderSync(dirname(folder));
  }
}

/** Flushes a folder with all that another program has written into it. It follows no links. */
export function flushTree(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) flushTree(join(folder, entry.name));
    if (entry.isFile()) flushPathSync(join(folder, entry.name));
  }
  flushFolderSync(folder);
}

/** Copies a folder's content into another folder, so that the original can then be deleted. */
export function copyAndFlush(source: string, target: string): void {
  cpSync(`${source}/`, target, { recursive: true, dereference: true });
  for (const name of readdirSync(source, { recursive: true, encoding: 'utf8' })) {
    flushPathSync(join(target, name));
  }
  flushPathSync(target);
}

function open(path: string): Disposable & { readonly descriptor: number } {
  const descriptor = openSync(path, 'r');
  return { descriptor, [Symbol.dispose]: () => closeSync(descriptor) };
}
