// Finds out what may keep clients from accepting the certificates that a cluster already has.
import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../core/clock.js';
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

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const SERVER_USAGES =
  KEY_USAGES.digitalSignature | KEY_USAGES.keyEncipherment | KEY_USAGES.keyAgreement;

/** The extensions that OpenSSL accepts as critical in a TLS server's chain. */
const MAY_BE_CRITICAL = new Set([
  'keyUsage',
  'basicConstraints',
  '551d11', // subject alternative name
  '551d1e', // name constraints
  '551d1f', // CRL distribution points
  '551d20', // certificate policies
  '551d21', // policy mappings
  '551d24', // policy constraints
  '551d25', // extended key usage
  '551d36', // inhibit anyPolicy
]);

/** What OpenSSL requires of a TLS server's chain with X509_V_FLAG_X509_STRICT. */
function listStrictProblems(certificate: X509Certificate, role: 'cluster' | 'ca'): string[] {
  const extensions = readExtensions(certificate);
  const find = (name: string) => extensions?.find((one) => one.name === name);
  const isCa = role === 'ca';
  const isRoot = isCa && certificate.subject === certificate.issuer;
  const constraints = find('basicConstraints');
  // the first byte of the BIT STRING's content counts its unused bits
  const usages = find('keyUsage')?.value[3];
  // Node calls the extended key usage `keyUsage`
  const purposes = certificate.keyUsage as readonly string[] | undefined;
  const problems = {
    'it has no Basic Constraints': isCa && !constraints,
    'its Basic Constraints are not critical': isCa && constraints?.isCritical === false,
    'it has no Key Usage': isCa && usages === undefined,
    'it has no Subject Key Identifier': isCa && !find('subjectKeyId'),
    'it has no Authority Key Identifier': extensions && !isRoot && !find('authorityKeyId'),
    'its Key Usage does not allow TLS': !isCa && ((usages ?? SERVER_USAGES) & SERVER_USAGES) === 0,
    'its Key Usage is that of a CA':
      !certificate.ca && ((usages ?? 0) & KEY_USAGES.keyCertSign) > 0,
    'its Extended Key Usage lacks serverAuth': purposes && !purposes.includes(SERVER_AUTH),
    'it has a critical extension that clients do not handle': extensions?.some(
      ({ name, isCritical }) => isCritical && !MAY_BE_CRITICAL.has(name),
    ),
  };
  return Object.entries(problems).flatMap(([problem, applies]) => (applies ? [problem] : []));
}
