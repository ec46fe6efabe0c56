/** Whether npm's error output shows that the registry is unreachable. */
export const isUnreachable = (stderr: string): boolean =>
  /E(NOTFOUND|CONNREFUSED|AI_AGAIN|NOTCACHED|TIMEDOUT)/.test(stderr);
