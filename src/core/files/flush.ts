// A new file survives a power failure only after both the file and its folder have been flushed.
import { closeSync, cpSync, fsync, fsyncSync, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const fsyncInThread = promisify(fsync);

/** The path was deleted in the meantime, or its file system cannot flush a folder. */
const HARMLESS_CODES = ['ENOENT', 'EINVAL', 'ENOTSUP'];

const isHarmless = (error: unknown): boolean =>
  HARMLESS_CODES.includes((error as NodeJS.ErrnoException).code ?? '');

/** Flushes a file, or a folder's list of names, without blocking the event loop. */
export async function flushPath(path: string): Promise<void> {
  try {
    using file = open(path);
    await fsyncInThread(file.descriptor);
  } catch (error) {
    if (!isHarmless(error)) throw error;
  }
}

export function flushPathSync(path: string): void {
  try {
    using file = open(path);
    fsyncSync(file.descriptor);
  } catch (error) {
    if (!isHarmless(error)) throw error;
  }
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
