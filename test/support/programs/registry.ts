/** Whether a test may be skipped because it cannot download something. In CI, it fails instead. */
export const maySkipDownloads = (): boolean => !process.env['CI'];

/** Whether npm's error output shows that the registry is unreachable, and that is no failure. */
export const isExcusedOutage = (stderr: string): boolean =>
  maySkipDownloads() && /E(NOTFOUND|CONNREFUSED|AI_AGAIN|NOTCACHED|TIMEDOUT)/.test(stderr);
