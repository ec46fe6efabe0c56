import { hasPassed, type Deadline } from '../deadline.js';

/** Every retry has a bound: a number of attempts in all, a deadline, or both. */
type Bound =
  | { readonly attempts: number; readonly deadline?: Deadline }
  | { readonly attempts?: number; readonly deadline: Deadline };

export type RetryRule = Bound & {
  /** whether this error deserves another attempt */
  readonly when: (error: unknown) => boolean;
  /** pauses or catches up; it gets the number of earlier retries */
  readonly beforeRetry?: ((retries: number) => unknown) | undefined;
};

/**
 * Runs `work` until it succeeds, at least once.
 * @throws the error of the last attempt
 */
export async function retry<T>(work: () => Promise<T>, rule: RetryRule): Promise<T> {
  const { when, attempts = Infinity, deadline = Infinity, beforeRetry } = rule;
  for (let retries = 0; ; retries += 1) {
    try {
      return await work();
    } catch (error) {
      if (!when(error) || retries + 1 >= attempts || hasPassed(deadline)) throw error;
    }
    await beforeRetry?.(retries);
  }
}
