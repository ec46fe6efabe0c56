import { statSync, type Stats } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { archivePaths } from './log-rotation.js';

const READ_BYTES = 64 * 1024;

/** Reads a log from its oldest file on, and follows it across rotations. */
export class LogReader {
  readonly #path: string;
  /** the newest archive that has been read */
  #archive: string | undefined;
  /** what has been read of the file after that archive, whether it is still current or not */
  #offset = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** The bytes that were added since the last call. */
  async *read(): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = await readChunk(this.#path, this.#offset);
      // checked afterwards: if the log was rotated, the chunk may come from the wrong place
      const archive = this.#nextArchive();
      if (archive) {
        yield* this.#readArchive(archive);
      } else {
        if (chunk.length === 0) return;
        this.#offset += chunk.length;
        yield chunk;
      }
    }
  }

  /** The oldest archive that has not been read. */
  #nextArchive(): Archive | undefined {
    let next: Archive | undefined;
    // scan the archives in the direction that rotation moves them, so that none is missed
    for (const path of archivePaths(this.#path)) {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (!stats) continue;
      const id = identify(stats);
      if (id === this.#archive) break;
      next = { path, id };
    }
    return next;
  }

  async *#readArchive({ path, id }: Archive): AsyncGenerator<Buffer> {
    await using file = await openIfPresent(path);
    // a rotation may have renamed it just now
    if (!file || identify(await file.stat()) !== id) return;
    yield* file.createReadStream({ start: this.#offset, autoClose: false });
    this.#archive = id;
    this.#offset = 0;
  }
}

interface Archive {
  readonly path: string;
  readonly id: string;
}

/** Identifies a file: the id survives a rename, but differs if a later file reuses the inode. */
const identify = ({ ino, mtimeMs }: Stats): string => `${ino} ${mtimeMs}`;

async function readChunk(path: string, position: number): Promise<Buffer> {
  await using file = await openIfPresent(path);
  if (!file) return Buffer.alloc(0);
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(READ_BYTES), { position });
  return buffer.subarray(0, bytesRead);
}

async function openIfPresent(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
