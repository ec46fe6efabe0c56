// The checks of the CloudHSM User Guide's "Verify HSM identity".
import { createPublicKey, verify, type KeyObject, type X509Certificate } from 'node:crypto';
import { tryOr } from '../fallback.js';
import { contentOfPem, splitElements, valueStart } from './der.js';

const NOTHING = Buffer.alloc(0);
const DIGESTS = ['sha256', 'sha384', 'sha512'];

/** @param chain from the HSM's certificate to the root */
export const isChained = (...chain: readonly X509Certificate[]): boolean =>
  chain.every((certificate, at) => {
    const issuer = chain[at + 1];
    return !issuer || (certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey));
  });

/** Reads a certificate request (RFC 2986). It throws if the text is not one. */
export function readRequest(pem: string): { subject: Buffer; key: KeyObject; isSigned: boolean } {
  const [content = NOTHING, , bits = NOTHING] = splitElements(contentOfPem(pem));
  const [, subject = NOTHING, spki = NOTHING] = splitElements(content);
  const key = createPublicKey({ key: spki, format: 'der', type: 'spki' });
  // a bit string starts with the number of its unused bits
  const signature = bits.subarray(valueStart(bits, 0) + 1);
  const isSigned = DIGESTS.some((one) => tryOr(() => verify(one, content, key, signature), false));
  return { subject, key, isSigned };
}
