// Says why the daemon of a run has no answer. Its own errors would advise starting one.
import { isDaemonGone } from '../../installation/operator-client.js';
import { describeError } from '../../terminal/output.js';

const readMessage = (error: unknown): string => describeError(error).error.message;

export const explainLostDaemon = (error: unknown): string =>
  isDaemonGone(error)
    ? "Keyspan's daemon stopped during the run (--keep-logs DIR keeps its log)"
    : `Keyspan's daemon failed or was restarted: ${readMessage(error).replace(/\.$/, '')}`;
