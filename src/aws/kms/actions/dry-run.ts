import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';

/**
 * The error that reports a successful dry run. Cryptographic actions do their work before throwing
 * it, because only an HSM or a key store's proxy can tell whether that work succeeds.
 * @param secret the result of that work, which is wiped
 */
export function dryRun(secret?: Uint8Array): KeyspanError {
  if (secret) wipe(secret);
  return new KeyspanError(
    'DryRunOperationException',
    'The request would have succeeded, but the DryRun option is set.',
  );
}
