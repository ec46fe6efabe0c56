/** Node.js turns a longer delay, including `Infinity`, into a millisecond. */
export const TIMER_MAX_MS = 2 ** 31 - 1;

/** Like `setTimeout`, but a delay that is too long for a timer never ends. */
export const startTimer = (expire: () => void, ms: number): NodeJS.Timeout | undefined =>
  ms <= TIMER_MAX_MS ? setTimeout(expire, Math.max(0, ms)) : undefined;
