// The review and the console's initialization page judge a certificate's lifetime alike.
import { DAY_MS, findExpiry, formatDate } from './case.js';

const MARGIN_MS = 365 * DAY_MS;

const CLUSTER_CERTIFICATE = {
  about: "The cluster's certificate",
  name: "The cluster's certificate",
};
const CA_CERTIFICATE = { about: 'Its CA', name: "The certificate of the cluster's CA" };

interface Expiry {
  /** baselines match it, so it must not change */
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
  const certificates = [
    { ...CLUSTER_CERTIFICATE, pem: signedCert },
    { ...CA_CERTIFICATE, pem: trustAnchor },
  ];
  return certificates
    .filter(({ pem }) => expiresSoon(pem, atMs))
    .map(({ about, name, pem }) => {
      const endMs = findExpiry(pem) ?? 0;
      const hasExpired = endMs < atMs;
      return {
        about,
        hasExpired,
        text: `${name} ${hasExpired ? 'expired' : 'expires'} on ${formatDate(endMs)}.`,
      };
    });
}
