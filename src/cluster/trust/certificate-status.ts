// Finds out what may keep clients from accepting the certificates that a cluster already has.
import type { X509Certificate } from 'node:crypto';
import { LIMITS } from '../../core/limits.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { formatName, readExtensions } from '../../core/x509.js';
import type { CertificateStatus } from '../../protocol/keyspan/credential-actions.js';

const DAY_MS = 86_400_000;

/**
 * @param pem one certificate, or a chain
 * @param nowMs real time
 */
export const describeCertificates = (
  role: CertificateStatus['role'],
  pem: string,
  nowMs: number,
): CertificateStatus[] =>
  readCertificates(pem).map((certificate) => ({
    role,
    subject: formatName(certificate.subject),
    issuer: formatName(certificate.issuer),
    notBefore: new Date(certificate.validFrom).toISOString(),
    notAfter: new Date(certificate.validTo).toISOString(),
    validity: judgeValidity(certificate, nowMs),
    // only the cluster verifies the certificates of mutual TLS
    strictProblems: role === 'mtls-ca' ? [] : listStrictProblems(certificate, role),
    pem: certificate.toString(),
  }));

function judgeValidity(certificate: X509Certificate, nowMs: number): CertificateStatus['validity'] {
  const leftMs = Date.parse(certificate.validTo) - nowMs;
  if (leftMs < 0) return 'expired';
  if (nowMs < Date.parse(certificate.validFrom)) return 'not-yet-valid';
  return leftMs < LIMITS.certificate_expiry_warning_days * DAY_MS ? 'expiring' : 'valid';
}

/** The extensions that OpenSSL's X509_V_FLAG_X509_STRICT requires, and CloudHSM does not. */
function listStrictProblems(certificate: X509Certificate, role: 'cluster' | 'ca'): string[] {
  const extensions = readExtensions(certificate);
  const isCa = role === 'ca';
  const isRoot = isCa && certificate.subject === certificate.issuer;
  const needsIssuerId = extensions !== undefined && !isRoot;
  const { basicConstraints, keyUsage, subjectKeyId, authorityKeyId } = extensions ?? {};
  const problems = {
    'it has no Basic Constraints': isCa && !basicConstraints,
    'its Basic Constraints are not critical': isCa && basicConstraints?.isCritical === false,
    'it has no Key Usage': isCa && !keyUsage,
    'it has no Subject Key Identifier': isCa && !subjectKeyId,
    'it has no Authority Key Identifier': needsIssuerId && !authorityKeyId,
  };
  return Object.entries(problems).flatMap(([problem, applies]) => (applies ? [problem] : []));
}
