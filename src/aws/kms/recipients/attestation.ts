// Decides whether an attestation document is genuine.
import { verify, X509Certificate, type KeyObject } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import { parsePublicKey } from '../../../core/cryptography/spki.js';
import {
  decodeAttestation,
  type AttestationDocument,
} from '../../../protocol/aws/attestation-document.js';

/** An enclave that can receive secrets. */
export interface AttestedEnclave {
  readonly document: AttestationDocument;
  readonly publicKey: KeyObject;
}

const RSA_BITS_MIN = 2_048;
const RSA_BITS_MAX = 4_096;

/** @throws Error with the reason when the document is not valid at this time */
export function verifyAttestation(
  data: Uint8Array,
  roots: readonly X509Certificate[],
  nowMs: number,
): AttestedEnclave {
  const { document, signed, signature } = decodeAttestation(data);
  const { certificate, cabundle, public_key: spki } = document;
  const chain = [certificate, ...cabundle.toReversed()].map(readCertificate);
  requireChain(chain, roots, nowMs);
  const [signer] = chain;
  const key = signer && { key: signer.publicKey, dsaEncoding: 'ieee-p1363' as const };
  if (!key || !verify('sha384', signed, key, signature))
    throw new Error('its signature is invalid');
  if (!spki) throw new Error('it has no public key');
  return { document, publicKey: readPublicKey(spki) };
}

function readCertificate(der: Uint8Array): X509Certificate {
  try {
    return new X509Certificate(asBuffer(der));
  } catch (cause) {
    throw new Error('a certificate cannot be read', { cause });
  }
}

/**
 * @param chain from the signer to the root.
 * @throws Error
 */
function requireChain(
  chain: readonly X509Certificate[],
  roots: readonly X509Certificate[],
  nowMs: number,
): void {
  for (const [at, one] of chain.entries()) {
    if (nowMs < Date.parse(one.validFrom) || nowMs > Date.parse(one.validTo)) {
      throw new Error('a certificate has expired, or is not valid yet');
    }
    if (at > 0 && roots.some(({ raw }) => raw.equals(one.raw))) return;
    const issuer = chain[at + 1];
    if (!issuer) throw new Error('its root is not trusted');
    if (!issuer.ca || !one.checkIssued(issuer) || !one.verify(issuer.publicKey)) {
      throw new Error('its certificates do not form a chain');
    }
  }
}

function readPublicKey(spki: Uint8Array): KeyObject {
  const key = parsePublicKey(spki);
  const { modulusLength = 0 } = key?.asymmetricKeyDetails ?? {};
  const fits = modulusLength >= RSA_BITS_MIN && modulusLength <= RSA_BITS_MAX;
  if (key?.asymmetricKeyType === 'rsa' && fits) return key;
  throw new Error(`its public key is not an RSA key of ${RSA_BITS_MIN} to ${RSA_BITS_MAX} bits`);
}
