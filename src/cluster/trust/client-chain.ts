import type { X509Certificate } from 'node:crypto';
import { tryOr } from '../../core/fallback.js';

/** The certificates that a client presented in its TLS handshake, beginning with its own. */
export type ClientChain = readonly X509Certificate[];

/** id-kp-clientAuth and anyExtendedKeyUsage */
const CLIENT_USAGES: readonly string[] = ['1.3.6.1.5.5.7.3.2', '2.5.29.37.0'];

/**
 * Whether a client's chain leads to a CA. A certificate that follows AWS's user guide has no
 * extensions, so it needs an extended key usage for clients only if it has any.
 * @param nowMs real time
 */
export function chainsTo(authority: X509Certificate, chain: ClientChain, nowMs: number): boolean {
  // in Node, `keyUsage` holds the extended key usages
  const usages = chain[0]?.keyUsage as readonly string[] | undefined;
  if (usages && !usages.some((usage) => CLIENT_USAGES.includes(usage))) return false;
  for (const [index, certificate] of chain.entries()) {
    if (!isCurrent(certificate, nowMs)) return false;
    if (isIssuedBy(certificate, authority)) return isCurrent(authority, nowMs);
    const issuer = chain[index + 1];
    if (!issuer?.ca || !isIssuedBy(certificate, issuer)) return false;
  }
  return false;
}

export const isCurrent = ({ validFrom, validTo }: X509Certificate, nowMs: number): boolean =>
  Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo);

export const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && tryOr(() => certificate.verify(issuer.publicKey), false);
