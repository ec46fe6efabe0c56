import { write } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { unlessAborted } from '../tasks/abortable.js';
import { withFile, withFileAsync } from '../text/input-file.js';
import type { Output } from './file-access.js';
import { flushFolder, fsyncInThread } from './flush.js';
import { PartialFile } from './partial-file.js';
import { prepareRename, rehearse } from './replacement.js';

const writeTo = promisify(write);

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

interface StreamOutput extends Output {
  /** has no effect once the complete result is being put in place */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Creates or replaces a file once all its data has arrived, and gives nobody new access to it
 * (src/core/files/DESIGN.md).
 * @returns the number of bytes written
 * @throws FileError, KeyspanError KeyspanUsage, the source's error, or the signal's reason
 */
export async function replaceWithStream(source: Chunks, output: StreamOutput): Promise<number> {
  const { path, name, signal } = output;
  signal?.throwIfAborted();
  const before = withFile(name, 'written', () => rehearse(output));
  const partial = withFile(name, 'written', () => new PartialFile(path));
  const writing = writeAndFlush(source, partial.fd, name);
  try {
    const bytes = await unlessAborted(writing, signal);
    withFile(name, 'written', () => prepareRename(partial, output, before));
    await withFileAsync(name, 'written', () => renameAndFlush(partial, path));
    return bytes;
  } finally {
    partial.discardAfter(writing);
  }
}

async function renameAndFlush(partial: PartialFile, path: string): Promise<void> {
  await rename(partial.path, path);
  await fsyncInThread(partial.fd);
  await flushFolder(dirname(path));
}

async function writeAndFlush(source: Chunks, fd: number, name: string): Promise<number> {
  const bytes = await writeAll(source, fd, name);
  await withFileAsync(name, 'written', () => fsyncInThread(fd));
  return bytes;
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
