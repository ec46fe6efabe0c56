import { createHash, X509Certificate, type KeyObject } from 'node:crypto';
import type { Attestation } from '../../cluster/trust/ceremony-certificates.js';
import { checkClaim } from '../../protocol/cloudhsm/trust-anchor.js';
import { isChained, readRequest } from '../../core/cryptography/hsm-identity.js';
import { listChainFaults } from '../../core/cryptography/server-chain.js';
import { checkPoint } from '../../core/cryptography/spki.js';
import { isKeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { describeKey, readCertificates } from '../../core/text/input-keys.js';
import type { SignedCsr } from '../../protocol/keyspan/credential-actions.js';
import type { CertificateReport, DecodedCertificate } from '../../protocol/console/api.js';
import { formatName, readSubject } from '../../core/x509.js';
import { listExpiries } from '../../verdicts/review/certificates/expiry.js';

const SPKI = { format: 'der', type: 'spki' } as const;

/** Makes the checks of the CloudHSM User Guide's "Verify HSM identity". */
export function verifyHsmIdentity(
  ceremony: Attestation,
  roots: { readonly aws: string; readonly manufacturer: string },
): CertificateReport {
  const hsm = new X509Certificate(ceremony.hsmCertificate);
  const aws = new X509Certificate(ceremony.awsHardwareCertificate);
  const manufacturer = new X509Certificate(ceremony.manufacturerHardwareCertificate);
  const csr = readRequest(ceremony.csr);
  const subject = csr.subject.equals(readSubject(hsm)) ? formatName(hsm.subject) : 'unknown';
  return {
    certificates: [
      { title: 'Cluster CSR', subject, ...describePublicKey(csr.key), pem: ceremony.csr },
      decode('HSM certificate', hsm),
      decode('AWS hardware certificate', aws),
      decode('Manufacturer hardware certificate', manufacturer),
    ],
    checks: [
      {
        text: 'The HSM certificate chains to the emulated AWS root.',
        passed: isChained(hsm, aws, new X509Certificate(roots.aws)),
      },
      {
        text: "The HSM certificate chains to the emulated manufacturer's root.",
        passed: isChained(hsm, manufacturer, new X509Certificate(roots.manufacturer)),
      },
      { text: 'The CSR has the public key of the HSM.', passed: csr.key.equals(hsm.publicKey) },
      { text: 'The CSR is signed with that key.', passed: csr.isSigned },
    ],
  };
}

/**
 * Decodes a cluster's certificate and trust anchor, and checks them as InitializeCluster does.
 * @param key a certificate with the cluster's public key
 */
export async function inspectClaim(
  claim: SignedCsr,
  { key, nowMs }: { readonly key: string; readonly nowMs: number },
): Promise<CertificateReport> {
  const decodeAll = (title: string, pem: string): DecodedCertificate[] =>
    tryOr(() => readCertificates(pem).map((one) => decode(title, one)), []);
  const certificates = [
    ...decodeAll('Cluster certificate', claim.signedCert),
    ...decodeAll('Trust anchor', claim.trustAnchor),
  ];
  try {
    await checkClaim({
      ...claim,
      publicKey: new X509Certificate(key).publicKey.export(SPKI),
      nowMs,
    });
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return { certificates, checks: [{ text: error.message, passed: false }] };
  }
  const advice = listExpiries(claim, nowMs).map((expiry) => ({
    text: `${expiry.text} It cannot be renewed after initialization, so it should last ten years.`,
    passed: false,
    isAdvice: true,
  }));
  const chain = readCertificates(`${claim.signedCert}\n${claim.trustAnchor}`);
  for (const fault of listChainFaults(chain)) {
    const text = `${fault.text} Correct that before you initialize the cluster.`;
    advice.push({ text, passed: false, isAdvice: true });
  }
  if (advice.length > 0) return { certificates, checks: advice };
  const text = "The certificate has the cluster's key, is valid, and chains to the trust anchor.";
  return { certificates, checks: [{ text, passed: true }] };
}

const describePublicKey = (key: KeyObject): { publicKey: string; keyDigest: string } => ({
  publicKey: describeKey(checkPoint(key)).replace(/^an? /, ''),
  keyDigest: createHash('sha256').update(key.export(SPKI)).digest('hex'),
});

const decode = (title: string, certificate: X509Certificate): DecodedCertificate => ({
  title,
  subject: formatName(certificate.subject),
  ...describePublicKey(certificate.publicKey),
  issued: {
    issuer: formatName(certificate.issuer),
    serial: certificate.serialNumber.toLowerCase(),
    notBeforeMs: Date.parse(certificate.validFrom),
    notAfterMs: Date.parse(certificate.validTo),
  },
  pem: certificate.toString(),
});
