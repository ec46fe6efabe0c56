import { isKeyspanError, type ErrorCode } from './errors.js';

/** Returns the result of `run`, or `fallback` if it throws anything. Only for synchronous code. */
export function tryOr<T, F>(run: () => T, fallback: F): T | F {
  try {
    return run();
  } catch {
    return fallback;
  }
}

/** Like `tryOr`, but recovers only from a KeyspanError with this code. */
export function recoverFrom<T, const F>(code: ErrorCode, run: () => T, fallback: F): T | F {
  try {
    return run();
  } catch (error) {
    if (isKeyspanError(error, code)) return fallback;
    throw error;
  }
}
