import type { X509Certificate } from 'node:crypto';

/** id-kp-clientAuth */
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/**
 * Whether `certificate` is a currently valid client certificate issued directly by `ca`. OpenSSL
 * could check this too, but Node would first load the public root certificates, which takes 30 ms.
 * @param now real time, in milliseconds
 */
export function isValidClientCertificate(
  ca: X509Certificate,
  certificate: X509Certificate,
  now: number,
): boolean {
  const { validFrom, validTo, keyUsage } = certificate;
  return (
    certificate.checkIssued(ca) &&
    certificate.verify(ca.publicKey) &&
    Date.parse(validFrom) <= now &&
    now <= Date.parse(validTo) &&
    // in Node, `keyUsage` holds the extended key usages; it is undefined if there are none
    String(keyUsage).split(',').includes(CLIENT_AUTH)
  );
}
