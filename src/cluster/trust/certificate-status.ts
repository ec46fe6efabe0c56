// Finds out what may keep clients from accepting the certificates that a cluster already has.
import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../core/clock.js';
import {
  listServerProblems,
  NO_BASIC_CONSTRAINTS,
  type ChainRole,
} from '../../core/cryptography/server-chain.js';
import { LIMITS } from '../../core/limits.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { formatName, KEY_USAGES, readExtensions } from '../../core/x509.js';
import type { CertificateStatus } from '../../protocol/keyspan/credential-actions.js';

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

/** What OpenSSL requires of a TLS server's chain with X509_V_FLAG_X509_STRICT. */
function listStrictProblems(certificate: X509Certificate, role: ChainRole): string[] {
  const extensions = readExtensions(certificate);
  const find = (name: string) => extensions?.find((one) => one.name === name);
  const isCa = role === 'ca';
  const isRoot = isCa && certificate.subject === certificate.issuer;
  const constraints = find('basicConstraints');
  // the first byte of the BIT STRING's content counts its unused bits
  const usages = find('keyUsage')?.value[3];
  const problems = {
    [NO_BASIC_CONSTRAINTS]: isCa && !constraints,
    'its Basic Constraints are not critical': isCa && constraints?.isCritical === false,
    'it has no Key Usage': isCa && usages === undefined,
    'it has no Subject Key Identifier': isCa && !find('subjectKeyId'),
    'it has no Authority Key Identifier': extensions && !isRoot && !find('authorityKeyId'),
    'its Key Usage is that of a CA':
      !certificate.ca && ((usages ?? 0) & KEY_USAGES.keyCertSign) > 0,
  };
  const strict = Object.entries(problems).flatMap(([problem, applies]) =>
    applies ? [problem] : [],
  );
  return [...new Set([...strict, ...listServerProblems(certificate, role)])];
}
