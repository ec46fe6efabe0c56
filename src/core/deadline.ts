import { monotonic } from './clock.js';
import { KeyspanError, type ErrorCode } from './errors.js';

/**
 * A point in monotonic time, in milliseconds. It is a plain number so that a request in flight
 * needs no timer.
 */
export type Deadline = number;

export const deadlineIn = (ms: number): Deadline => monotonic() + ms;
export const remainingMs = (deadline: Deadline): number => deadline - monotonic();
export const hasPassed = (deadline: Deadline): boolean => monotonic() >= deadline;

/**
 * Waits for `promise` until `deadline`. This does not cancel the underlying work, so pass the
 * deadline on to it as well.
 * @throws KeyspanError with `code` when the deadline passes
 */
export async function within<T>(
  promise: Promise<T>,
  deadline: Deadline,
  what: string,
  code: ErrorCode = 'KeyspanDeadlineExceeded',
): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const expiry = new Promise<never>((_, reject) => {
    const expire = (): void => reject(new KeyspanError(code, `${what}: the deadline passed`));
    timer = setTimeout(expire, Math.max(0, remainingMs(deadline)));
  });
  try {
    return await Promise.race([promise, expiry]);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits `ms` milliseconds, or less if `signal` aborts. It never rejects. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal?.addEventListener('abort', done, { once: true });
  });
}

/**
 * Tests the condition at once, and then every `pollMs`. It tests once more after the deadline.
 * @returns whether the condition holds
 */
export async function waitUntil(
  condition: () => boolean | Promise<boolean>,
  { deadline, pollMs, signal }: { deadline: Deadline; pollMs: number; signal?: AbortSignal },
): Promise<boolean> {
  while (!(await condition())) {
    if (signal?.aborted || hasPassed(deadline)) return false;
    await pause(pollMs, signal);
  }
  return true;
}
