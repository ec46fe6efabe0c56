import { closeSync, openSync, readSync } from 'node:fs';

export interface ReadableFile {
  /**
   * Returns fewer bytes at the end of the file.
   * @throws the file system's error
   */
  read(position: number, length: number): Buffer;
}

export function readAt(descriptor: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
}

/**
 * Opens a file for reading, and treats a missing one as empty. Do not open a database that this
 * process has locked, because closing any of its descriptors releases the lock.
 * @throws the file system's error
 */
export function openReadable(path: string): ReadableFile & Disposable {
  try {
    const descriptor = openSync(path, 'r');
    return {
      read: (position, length) => readAt(descriptor, position, length),
      [Symbol.dispose]: () => closeSync(descriptor),
    };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return { read: () => Buffer.alloc(0), [Symbol.dispose]: () => undefined };
  }
}
