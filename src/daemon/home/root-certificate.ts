// The client certificate for the account's root user, with which a home's own commands connect.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { CertificateRecords, toCertificateRecord } from '../../auth/callers/client-certificates.js';
import {
  certifyClient,
  privateKeyPem,
  recertifyClient,
  type KeyAndCertificate,
} from '../../cluster/trust/certificates.js';
import { isCurrent, isIssuedBy } from '../../cluster/trust/client-chain.js';
import { rootArn } from '../../core/arn.js';
import {
  hasOwnValidity,
  OWN_BACKDATING_MS,
  OWN_CERTIFICATE_DAYS,
} from '../../core/client-certificate-format.js';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import type { Home } from '../../core/home-paths.js';
import type { Store } from '../../store/store.js';

/**
 * Issues the certificate if it is missing or damaged. Renews it if it has expired or is not valid
 * yet, unless it was revoked or the user put it there.
 * @param authority the client CA
 */
export async function ensureRootCertificate(
  store: Store,
  authority: KeyAndCertificate,
  home: Home,
  account: string,
): Promise<void> {
  const principal = rootArn(account);
  const issuedAtMs = Date.now() - OWN_BACKDATING_MS;
  const terms = { authority, principal, days: OWN_CERTIFICATE_DAYS, issuedAtMs };
  const ca = new X509Certificate(authority.certificate);
  const present = tryOr(() => readIntactCertificate(home, ca), undefined);
  if (!present) {
    const { certificate, privateKey } = certifyClient(terms);
    writeFileSync(home.clientCertificate, certificate, { mode: 0o644 });
    writeFileSync(home.clientKey, privateKeyPem(privateKey), { mode: 0o600 });
    return;
  }

  if (isCurrent(present, Date.now()) || !isHomesOwn(present, ca, principal)) return;
  if (await isRevoked(present, store)) return;
  // a half-written certificate would make the next start replace the key
  const renewed = recertifyClient(present, terms);
  replaceAtomically(home.clientCertificate, renewed, { mode: 0o644, flush: true });
}

/** @throws if the certificate or its key cannot be read */
function readIntactCertificate(home: Home, ca: X509Certificate): X509Certificate | undefined {
  const certificate = new X509Certificate(readFileSync(home.clientCertificate));
  const key = createPrivateKey(readFileSync(home.clientKey));
  if (!certificate.checkPrivateKey(key)) return undefined;
  // the key of a certificate that the user put there could not be issued again
  const isUsersOwn = certificate.issuer !== ca.subject;
  return isUsersOwn || certificate.verify(ca.publicKey) ? certificate : undefined;
}

/** A certificate from `cert issue` has a shorter validity, and one of `--as` has an OU. */
const isHomesOwn = (certificate: X509Certificate, ca: X509Certificate, root: string): boolean =>
  isIssuedBy(certificate, ca) &&
  certificate.subjectAltName === `URI:${root}` &&
  !certificate.toLegacyObject().subject.OU &&
  hasOwnValidity(toCertificateRecord(certificate));

/** Checks only the serial number, because revoking a principal spares a home's own certificate. */
async function isRevoked({ serialNumber }: X509Certificate, store: Store): Promise<boolean> {
  const record = await new CertificateRecords(store).find(serialNumber);
  return record !== undefined && record.revokedMs !== null;
}
