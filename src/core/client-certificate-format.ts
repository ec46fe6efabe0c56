// What a client certificate of Keyspan says besides its principal. Certificates of earlier
// releases are read with these values, so only `OWN_BACKDATING_MS` may change.
import { DAY_MS } from './clock.js';
import { LIMITS } from './limits.js';

/** A certificate is valid this long before its issue, for clients whose clocks are behind. */
export const BACKDATING_MS = 300_000;

/**
 * How far a home backdates the certificates that it makes for itself, in case its clock is fast. A
 * client certificate also ends that much earlier, because `hasOwnValidity` goes by its length.
 */
export const OWN_BACKDATING_MS = 2 * DAY_MS;

/** The validity of a home's own certificate and those of `--as`. `cert issue` allows less. */
export const OWN_CERTIFICATE_DAYS = 3652;

/**
 * A second URI that limits a certificate to KMS. Releases that do not know the limit refuse a
 * certificate with two URIs, and so cannot give it more.
 */
export const KMS_ONLY_URI = 'urn:keyspan:kms-only';

/** Real time, in milliseconds since 1970. */
export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export const getIssueTime = ({ notBeforeMs }: Validity): number => notBeforeMs + BACKDATING_MS;

export const hasOwnValidity = (validity: Validity): boolean =>
  validity.notAfterMs - getIssueTime(validity) === OWN_CERTIFICATE_DAYS * DAY_MS;

/** A certificate that was issued for a few days counts only in its last third. */
export function isExpiring({ notBeforeMs, notAfterMs }: Validity): boolean {
  const warningMs = LIMITS.certificate_expiry_warning_days * DAY_MS;
  const leftMs = notAfterMs - Date.now();
  return leftMs >= 0 && leftMs < Math.min(warningMs, (notAfterMs - notBeforeMs) / 3);
}
