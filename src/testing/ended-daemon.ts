import { isKeyspanError, KeyspanError } from '../core/errors.js';

const DAEMON_ENDED =
  "Keyspan's daemon has ended during the tests. It may have been killed, or run out of memory.";

/** Replaces the advice to start a daemon, which does not help the user of a kit. */
export const explainEndedDaemon = (error: unknown): unknown =>
  isKeyspanError(error, 'KeyspanNotRunning')
    ? new KeyspanError('KeyspanNotRunning', DAEMON_ENDED, { cause: error })
    : error;
