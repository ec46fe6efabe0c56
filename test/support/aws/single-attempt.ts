/**
 * Settings for an SDK client that never retries. It keeps no connection open, because the daemon
 * may close an idle one just as the next request is sent.
 */
export const SINGLE_ATTEMPT = {
  maxAttempts: 1,
  requestHandler: { httpAgent: { keepAlive: false } },
};
