import { remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';
import { backoff } from '../../core/tasks/backoff.js';
import type { Credentials } from '../../protocol/aws/signing.js';
import { startTimer } from '../calls/long-timer.js';
import { readCredentials, type CredentialSource } from './signed-identity.js';

export class LookupTimeout extends KeyspanError {
  constructor() {
    const message = 'the credential provider did not answer in time (connectTimeoutMs)';
    super('KeyspanConnection', message, withKind('timeout'));
  }
}

interface Lookup {
  readonly signal: AbortSignal;
  /** the end of an explicit `connectTimeoutMs`; otherwise `Infinity` */
  readonly deadline: Deadline;
  /** called for the failure of any lookup, even if another one is still running */
  readonly onError: (error: unknown) => void;
}

const patienceMs = backoff({
  firstMs: LIMITS.client_lookup_slow_ms,
  maxMs: LIMITS.client_lookup_interval_max_ms,
});

/**
 * Asks a provider for credentials. Without a deadline, a slow lookup is never given up, because it
 * may be waiting for a person. Others start beside it, and the first answer wins. Their failures
 * end nothing, because a provider may refuse to run twice at once.
 * @throws the error of the first lookup, LookupTimeout, or the signal's reason
 */
export async function lookUpCredentials(
  source: CredentialSource,
  { signal, deadline, onError }: Lookup,
): Promise<Credentials> {
  let timer: NodeJS.Timeout | undefined;
  let abort = (): void => undefined;
  try {
    return await new Promise<Credentials>((resolve, reject) => {
      const ask = (earlier: number): void => {
        if (deadline === Infinity) timer = setTimeout(() => ask(earlier + 1), patienceMs(earlier));
        // a program that has given up on `connect` has no client to close, and must still exit
        if (deadline === Infinity && earlier > 0) timer?.unref();
        readCredentials(source).then(resolve, (error: unknown) => {
          onError(error);
          if (earlier === 0) reject(error);
        });
      };
      abort = () => reject(signal.reason);
      signal.addEventListener('abort', abort);
      const limitMs = Math.max(0, remainingMs(deadline)) + LIMITS.client_lookup_grace_ms;
      timer = startTimer(() => reject(new LookupTimeout()), limitMs);
      ask(0);
    });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', abort);
  }
}
