import type { PeerCertificate } from 'node:tls';
import { KeyspanError } from '../../core/errors.js';

/** The prefix of the common name of a cluster's certificate, as in AWS's CSRs. */
export const HSM_NAME_PREFIX = 'HSM:';

/**
 * Checks that a certificate, whose chain is already verified, belongs to a cluster and, with
 * `hsmName`, to this particular one. It replaces Node's check, which requires the address in a
 * subjectAltName; a cluster certificate signed as AWS documents has no v3 extensions at all. The
 * operator's CA signs only clusters, so the chain already identifies the server and checking the
 * address would add nothing.
 */
export function checkHsmIdentity(
  certificate: Pick<PeerCertificate, 'subject'>,
  hsmName?: string,
): KeyspanError | undefined {
  const name: unknown = certificate.subject?.CN;
  if (typeof name !== 'string' || !name.startsWith(HSM_NAME_PREFIX)) {
    return new KeyspanError(
      'KeyspanConnection',
      "the server's certificate is not a cluster certificate",
    );
  }
  if (hsmName !== undefined && name !== hsmName) {
    return new KeyspanError('KeyspanConnection', "the server's certificate names another cluster");
  }
  return undefined;
}
