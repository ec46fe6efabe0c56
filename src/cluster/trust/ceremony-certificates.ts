import { X509Certificate } from 'node:crypto';
import { assert } from '../../core/assert.js';
import { deriveSpki } from '../../core/cryptography/spki.js';
import {
  authorityExtensions,
  authorityNames,
  issue,
  parsePrivateKey,
  type KeyAndCertificate,
} from './certificates.js';
import { basicConstraints, encodeName, keyUsages, writeRequest } from '../../core/x509.js';

/**
 * The certificates of a cluster before it is claimed. The hardware key has two certificates with
 * the same subject, one from each root. It signs the HSM's certificate, which therefore chains to
 * both roots.
 */
const DAYS = 3652 * 2;

/** The fields of CloudHSM's Certificates object before initialization, in PEM. */
export interface Attestation {
  /** ClusterCsr */
  readonly csr: string;
  readonly hsmCertificate: string;
  readonly awsHardwareCertificate: string;
  readonly manufacturerHardwareCertificate: string;
}

/**
 * Creates the CSR (PKCS #10, RFC 2986) and the certificates (RFC 5280) that prove the origin of a
 * cluster's key. They pass CloudHSM's documented verification.
 * @param options.privateKey PKCS #8 of the cluster's RSA key
 * @param options.hsm the HSM's name in the subject: `HSM:<hsm>:PARTN:1, for FIPS mode`
 * @param options.hardware issued by `manufacturer`
 */
export function attest(options: {
  readonly privateKey: Uint8Array;
  readonly hsm: string;
  readonly aws: KeyAndCertificate;
  readonly manufacturer: KeyAndCertificate;
  readonly hardware: KeyAndCertificate;
}): Attestation {
  const { hsm, aws, manufacturer, hardware } = options;
  const below = new X509Certificate(hardware.certificate);
  const isBelow = below.checkIssued(new X509Certificate(manufacturer.certificate));
  assert(isBelow, 'the manufacturer certified the hardware');
  const certified = authorityNames.get(hardware.certificate);
  const key = parsePrivateKey(options.privateKey);
  const spki = deriveSpki(options.privateKey);
  const CN = `HSM:${hsm}:PARTN:1, for FIPS mode`;
  const subject = encodeName({ C: 'US', ST: 'CA', O: 'Cavium', OU: 'N3FIPS', L: 'SanJose', CN });
  const usages = keyUsages('digitalSignature', 'keyEncipherment');
  return {
    csr: writeRequest(subject, spki, key),
    // certifies that this hardware generated the key
    hsmCertificate: issue({
      subject,
      spki,
      issuer: hardware,
      days: DAYS,
      extensions: [basicConstraints(false), usages],
    }),
    // the hardware's key and name, issued by the emulated AWS root
    awsHardwareCertificate: issue({
      subject: certified.name,
      spki: certified.spki,
      issuer: aws,
      days: DAYS,
      extensions: authorityExtensions(),
    }),
    manufacturerHardwareCertificate: hardware.certificate,
  };
}
