import { constants, createReadStream, openSync, statSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { tryOr } from '../fallback.js';

/**
 * Opens a file as a stream that can be destroyed at any time. A pipe is polled, because a thread
 * that waits for it cannot be interrupted, and even keeps `process.exit` from returning. Only Linux
 * reports the end of a polled FIFO.
 * @throws the system's error
 */
export function openFileSource(path: string, { chunkBytes = 64 * 1024 } = {}): Readable {
  const isPolled = process.platform === 'linux' && tryOr(() => statSync(path).isFIFO(), false);
  if (!isPolled) return createReadStream(path, { highWaterMark: chunkBytes });
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return new Socket({ fd, readable: true, writable: false });
}
