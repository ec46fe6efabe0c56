import { addAbortListener } from 'node:events';
import { constants, openSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { Socket } from 'node:net';
import { wipe } from '../bytes.js';
import { tryOr } from '../fallback.js';

const READ_BYTES = 512 << 10;

/**
 * Opens a file as a source that can be closed at any time. Each chunk is valid only until the next
 * is requested. A pipe is polled, because a thread that waits for it cannot be interrupted, and
 * even keeps `process.exit` from returning. Only Linux reports the end of a polled FIFO.
 * @param signal closes the file, also while a read waits for a pipe
 * @throws the system's error
 */
export function openFileSource(path: string, signal?: AbortSignal): AsyncIterable<Uint8Array> {
  const isPolled = process.platform === 'linux' && tryOr(() => statSync(path).isFIFO(), false);
  if (!isPolled) return readIntoOneBuffer(path, signal);
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return new Socket({ fd, readable: true, writable: false, signal });
}

/** A new buffer for each chunk would cost a full garbage collection every few megabytes. */
async function* readIntoOneBuffer(path: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
  await using file = await open(path);
  // Node.js throws if it collects an open file, which a reader that stops would leave behind
  using _ = signal && addAbortListener(signal, () => void file.close().catch(() => undefined));
  const buffer = Buffer.alloc(READ_BYTES);
  try {
    for (;;) {
      signal?.throwIfAborted();
      const { bytesRead } = await file.read(buffer);
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    wipe(buffer);
  }
}
