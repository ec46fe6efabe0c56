import { X509Certificate } from 'node:crypto';
import { assert } from '../../core/assert.js';
import { OWN_BACKDATING_MS } from '../../core/client-certificate-format.js';
import { deriveSpki } from '../../core/cryptography/spki.js';
import { certify, writeRequest } from './ceremony-writer.js';
import { AUTHORITY_USAGES, listClusterUsages, type KeyAndCertificate } from './certificates.js';

/**
 * The certificates of a cluster before it is claimed. The hardware key has two certificates with
 * the same subject, one from each root. It signs the HSM's certificate, which therefore chains to
 * both roots.
 */
const DAYS = 3652 * 2;

/** as in the CloudHSM User Guide */
const CLUSTER_CERTIFICATE_DAYS = 3652;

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
export async function attest(options: {
  readonly privateKey: Uint8Array;
  readonly hsm: string;
  readonly aws: KeyAndCertificate;
  readonly manufacturer: KeyAndCertificate;
  readonly hardware: KeyAndCertificate;
}): Promise<Attestation> {
  const { privateKey, hsm, aws, manufacturer, hardware } = options;
  const below = new X509Certificate(hardware.certificate);
  const isBelow = below.checkIssued(new X509Certificate(manufacturer.certificate));
  assert(isBelow, 'the manufacturer certified the hardware');
  const CN = `HSM:${hsm}:PARTN:1, for FIPS mode`;
  const subject = { C: 'US', ST: 'CA', O: 'Cavium', OU: 'N3FIPS', L: 'SanJose', CN };
  const csr = await writeRequest(subject, privateKey);
  const usages = listClusterUsages(deriveSpki(privateKey));
  return {
    csr,
    // certifies that this hardware generated the key
    hsmCertificate: await certify(
      { csr },
      { issuer: hardware, days: DAYS, isAuthority: false, usages },
    ),
    // the hardware's key and name, issued by the emulated AWS root
    awsHardwareCertificate: await certify(
      { certificate: hardware.certificate },
      { issuer: aws, days: DAYS, isAuthority: true, usages: AUTHORITY_USAGES },
    ),
    manufacturerHardwareCertificate: hardware.certificate,
  };
}

/**
 * Signs a cluster's CSR as its operator would.
 * @returns PEM
 */
export const signCsr = ({ csr }: Attestation, issuer: KeyAndCertificate): Promise<string> =>
  certify(
    { csr },
    {
      issuer,
      days: CLUSTER_CERTIFICATE_DAYS,
      backdatingMs: OWN_BACKDATING_MS,
      isAuthority: false,
      usages: [],
    },
  );
