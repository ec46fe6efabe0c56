// Keeps the files and sockets that are held for a retry from using up the process's descriptors.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, ReadStream } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { LIMITS } from '../../core/limits.js';
import { isNodeStream, type ByteSource } from './envelope-source.js';

/** Counting is slow if many files are open, so it is repeated less often while many are spare. */
const SPARE_DESCRIPTORS_PER_SKIPPED_COUNT = 64;

/** Each file with the function that ends its hold, oldest first. */
const held = new Map<Readable, () => void>();
/** Checks take turns, because a destroyed file keeps its descriptor for a moment. */
let lastCheck = Promise.resolve();
let countsToSkip = 0;
let descriptorLimit: number | undefined;

/**
 * Lets `keepDescriptorsFree` call `expire`, if the source has a descriptor.
 * @returns the function to call when the hold has ended
 */
export function registerHeldFile(source: ByteSource, expire: () => void): () => void {
  if (!isNodeStream(source) || !hasDescriptor(source)) return () => undefined;
  held.set(source, expire);
  return () => void held.delete(source);
}

/**
 * Closes the oldest held files if descriptors are nearly exhausted. A failed call waits for this,
 * or its caller could open files faster than they are closed. Never fails.
 */
export async function keepDescriptorsFree(newest: ByteSource): Promise<void> {
  if (held.size <= LIMITS.client_held_files_min) return;
  const isOpening = newest instanceof ReadStream && newest.pending && !newest.destroyed;
  if (isOpening) await waitBriefly(newest, 'open');
  lastCheck = lastCheck.then(closeOldestIfNeeded);
  await lastCheck;
}

async function waitBriefly(file: Readable, event: 'open' | 'close'): Promise<void> {
  // unlike `AbortSignal.timeout`, this timer keeps the process alive until the call has ended
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(), LIMITS.client_file_wait_ms);
  await once(file, event, { signal: deadline.signal }).catch(() => undefined);
  clearTimeout(timer);
}

const hasDescriptor = (stream: Readable): boolean =>
  'fd' in stream || stream instanceof Socket || Reflect.get(stream, 'socket') instanceof Socket;

async function closeOldestIfNeeded(): Promise<void> {
  if (countsToSkip > 0) {
    countsToSkip -= 1;
    return;
  }
  const spare = countSpareDescriptors();
  if (spare === undefined) return;
  countsToSkip = Math.floor(spare / SPARE_DESCRIPTORS_PER_SKIPPED_COUNT);
  const closing: Readable[] = [];
  for (const [file, expire] of held) {
    if (spare + closing.length >= 0 || held.size <= LIMITS.client_held_files_min) break;
    expire();
    if (file.destroyed && !file.closed) closing.push(file);
  }
  await Promise.all(closing.map((file) => waitBriefly(file, 'close')));
}

/** The free descriptors minus the reserve, or undefined if the system does not tell. */
function countSpareDescriptors(): number | undefined {
  try {
    descriptorLimit ??= readDescriptorLimit();
    if (Number.isNaN(descriptorLimit)) return undefined;
    return descriptorLimit - readdirSync('/dev/fd').length - LIMITS.client_free_descriptors_min;
  } catch (error) {
    const isExhausted = (error as NodeJS.ErrnoException).code === 'EMFILE';
    return isExhausted ? -LIMITS.client_free_descriptors_min : undefined;
  }
}

/** @returns NaN if there is no limit */
function readDescriptorLimit(): number {
  if (process.platform !== 'linux') {
    return Number(execFileSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }));
  }
  return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]);
}
