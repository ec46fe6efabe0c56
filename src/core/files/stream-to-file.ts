import { randomBytes } from 'node:crypto';
import { write } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { withFileAsync } from '../text/input-file.js';

/** leaves room for the suffix in a name of 255 bytes */
const NAME_CHARS_MAX = 64;

const writeTo = promisify(write);

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

interface RegularFile {
  /** has no symbolic links */
  readonly path: string;
  /** that of the file that is replaced */
  readonly mode: number | undefined;
  /** the path as the user gave it */
  readonly name: string;
}

/**
 * Writes a file completely or not at all: the data goes to a temporary file next to it, which is
 * renamed at the end or removed after an error.
 * @param guard gets the temporary file, and is disposed when that is gone
 * @returns the number of bytes written
 * @throws FileError, or the source's error
 */
export async function replaceWithStream(
  source: Chunks,
  { path, mode, name }: RegularFile,
  guard?: (partial: string) => Disposable,
): Promise<number> {
  const suffix = `${randomBytes(6).toString('hex')}.partial`;
  const partial = join(dirname(path), `.${basename(path).slice(0, NAME_CHARS_MAX)}.${suffix}`);
  const file = await withFileAsync(name, 'written', () => open(partial, 'wx', mode));
  using _guarded = guard?.(partial);
  try {
    const bytes = await writeAll(source, file.fd, name);
    await withFileAsync(name, 'written', async () => {
      if (mode !== undefined) await file.chmod(mode);
      await file.sync();
      await file.close();
      await rename(partial, path);
    });
    return bytes;
  } catch (error) {
    await file.close();
    await rm(partial, { force: true });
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
