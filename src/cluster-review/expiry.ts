// The review and the console's initialization page judge a certificate's lifetime alike.
import { DAY_MS, findExpiry, formatDate } from './case.js';

const MARGIN_MS = 365 * DAY_MS;

interface Expiry {
  readonly about: string;
  readonly text: string;
  readonly hasExpired: boolean;
}

export const expiresSoon = (pem: string | undefined, atMs: number): boolean =>
  (findExpiry(pem) ?? Infinity) < atMs + MARGIN_MS;

/** Lists those of a cluster's certificate and its CA that do not last another year. */
export function listExpiries(
  { signedCert, trustAnchor }: Record<'signedCert' | 'trustAnchor', string | undefined>,
  atMs: number,
): Expiry[] {
  const chains = { "The cluster's certificate": signedCert, 'Its CA': trustAnchor };
  return Object.entries(chains)
    .filter(([, pem]) => expiresSoon(pem, atMs))
    .map(([about, pem]) => {
      const endMs = findExpiry(pem) ?? 0;
      const hasExpired = endMs < atMs;
      // baselines match `about`, which cannot be understood alone
      const name = about === 'Its CA' ? "The certificate of the cluster's CA" : about;
      return {
        about,
        hasExpired,
        text: `${name} ${hasExpired ? 'expired' : 'expires'} on ${formatDate(endMs)}.`,
      };
    });
}
