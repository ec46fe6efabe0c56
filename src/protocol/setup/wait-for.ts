import { KeyspanError } from '../../core/errors.js';

/** Long enough for AWS's slowest step, under `--time-scale 1`. */
export const PATIENCE_MS = 1_800_000;
const POLL_MS = { first: 100, max: 5_000 };

/**
 * Polls until `find` returns something.
 * @param what completes "waiting for"
 */
export async function waitFor<T>(
  what: string,
  find: () => Promise<T | undefined | false>,
): Promise<T> {
  const start = performance.now();
  for (let waited = 0; waited < PATIENCE_MS; waited = performance.now() - start) {
    const found = await find();
    if (found) return found;
    const pause = Math.min(POLL_MS.first + waited / 4, POLL_MS.max);
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
  throw new KeyspanError('KeyspanDeadlineExceeded', `Gave up waiting for ${what}.`);
}
