// The review and the console's initialization page judge a certificate's lifetime alike.
import type { X509Certificate } from 'node:crypto';
import { formatName } from '../../../core/x509.js';
import { DAY_MS, findExpiry, formatDate, parseCertificates } from '../case.js';

const MARGIN_MS = 365 * DAY_MS;

const CLUSTER_CERTIFICATE = "The cluster's certificate";
const CA_CERTIFICATE = "The certificate of the cluster's CA";

interface Expiry {
  /** baselines match it, so it must not change */
  readonly about: string;
  readonly text: string;
  readonly hasExpired: boolean;
}

interface Lifetime {
  readonly name: string;
  readonly endMs: number;
}

export const expiresSoon = (pem: string | undefined, atMs: number): boolean =>
  (findExpiry(pem) ?? Infinity) < atMs + MARGIN_MS;

const nameCa = ({ subject }: X509Certificate): string =>
  `${CA_CERTIFICATE} "${formatName(subject)}"`;

function judgeLifetimes(about: string, lifetimes: readonly Lifetime[], atMs: number): Expiry[] {
  const short = lifetimes.filter(({ endMs }) => endMs < atMs + MARGIN_MS);
  if (short.length === 0) return [];
  const sentences = short.map(
    ({ name, endMs }) => `${name} ${endMs < atMs ? 'expired' : 'expires'} on ${formatDate(endMs)}.`,
  );
  const hasExpired = short.some(({ endMs }) => endMs < atMs);
  return [{ about, hasExpired, text: sentences.join(' ') }];
}

/**
 * Names each certificate that does not last another year. All CAs share one entry, because
 * baselines have one subject for them.
 */
export function listExpiries(
  { signedCert, trustAnchor }: Record<'signedCert' | 'trustAnchor', string | undefined>,
  atMs: number,
): Expiry[] {
  const own = parseCertificates(signedCert).map((certificate, at) => ({
    name: at === 0 ? CLUSTER_CERTIFICATE : nameCa(certificate),
    endMs: Date.parse(certificate.validTo),
  }));
  const authorities = parseCertificates(trustAnchor).map((ca, _, all) => ({
    name: all.length === 1 ? CA_CERTIFICATE : nameCa(ca),
    endMs: Date.parse(ca.validTo),
  }));
  return [
    ...judgeLifetimes(CLUSTER_CERTIFICATE, own, atMs),
    ...judgeLifetimes('Its CA', authorities, atMs),
  ];
}
