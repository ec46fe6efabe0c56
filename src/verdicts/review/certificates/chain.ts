// Who has signed a certificate.
import type { X509Certificate } from 'node:crypto';
import { tryOr } from '../../../core/fallback.js';

export const isSignedBy = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  tryOr(() => certificate.verify(ca.publicKey), false);

/** The name is compared too, because InitializeCluster does so. */
const isIssuedBy = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  certificate.issuer === ca.subject && isSignedBy(certificate, ca);

export interface Chain {
  /** from the CA that has signed the certificate toward the root */
  readonly authorities: readonly X509Certificate[];
  /** the certificate whose issuer is missing, unless the chain reaches a root */
  readonly looseEnd: X509Certificate | undefined;
}

/** @param available in any order */
export function buildChain(signed: X509Certificate, available: readonly X509Certificate[]): Chain {
  const authorities: X509Certificate[] = [];
  const findIssuer = (certificate: X509Certificate): X509Certificate | undefined =>
    available.find((ca) => !authorities.includes(ca) && isIssuedBy(certificate, ca));
  let last = signed;
  while (!isIssuedBy(last, last)) {
    const issuer = findIssuer(last);
    if (!issuer) return { authorities, looseEnd: last };
    authorities.push(issuer);
    last = issuer;
  }
  return { authorities, looseEnd: undefined };
}
