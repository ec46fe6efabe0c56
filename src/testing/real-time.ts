// A test may fake the global timers and `Date`. These are the ones from before it has begun.
const { setTimeout: setRealTimeout, Date: RealDate } = globalThis;

export const pauseInRealTime = (ms: number, { keepsAlive = true } = {}): Promise<void> =>
  new Promise((resolve) => {
    const timer = setRealTimeout(resolve, ms);
    if (!keepsAlive) timer.unref();
  });

/** The time in ISO 8601. */
export const readRealTime = (): string => new RealDate().toISOString();
