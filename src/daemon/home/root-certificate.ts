// The client certificate for the account's root user, with which a home's own commands connect.
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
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
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';

export interface RootCertificateOptions {
  readonly account: string;
  readonly log?: Logger | undefined;
}

/**
 * Issues the certificate if it is missing, damaged or from another home. Renews it if it has
 * expired or is not valid yet, unless it was revoked or the user put it there.
 * @param authority the client CA
 */
export async function ensureRootCertificate(
  store: Store,
  authority: KeyAndCertificate,
  home: Home,
  { account, log }: RootCertificateOptions,
): Promise<void> {
  const principal = rootArn(account);
  const issuedAtMs = Date.now() - OWN_BACKDATING_MS;
  const terms = { authority, principal, days: OWN_CERTIFICATE_DAYS, issuedAtMs };
  const ca = new X509Certificate(authority.certificate);
  const present = tryOr(() => readIntactCertificate(home), undefined);
  if (!present || isFromOtherHome(present, ca)) {
    if (present) {
      const kept = keepCopies(home, present);
      log?.warn({ kept }, "replacing root.crt, because this home's CA did not sign it");
    }
    const { certificate, privateKey } = certifyClient(terms);
    writeFileSync(home.clientCertificate, certificate, { mode: 0o644 });
    writeFileSync(home.clientKey, privateKeyPem(privateKey), { mode: 0o600 });
    return;
  }

  if (isCurrent(present, Date.now()) || !wasIssuedAsRoot(present, ca, principal)) return;
  if (await isRevoked(present, store)) return;
  // a half-written certificate would make the next start replace the key
  const renewed = recertifyClient(present, terms);
  replaceAtomically(home.clientCertificate, renewed, { mode: 0o644, flush: true });
  const record = toCertificateRecord(new X509Certificate(renewed));
  log?.info({ serial: record.serial }, 'renewed root.crt, which had expired or was not valid yet');
  await new CertificateRecords(store).update(record).catch((error: unknown) => {
    log?.warn({ err: error }, 'cert list still shows the old dates of root.crt');
  });
}

/** @returns the paths of the copies, which differ for each certificate */
function keepCopies(home: Home, { raw }: X509Certificate): string[] {
  const id = createHash('sha256').update(raw).digest('hex').slice(0, 12);
  return [home.clientCertificate, home.clientKey].map((path) => {
    const copy = `${path}.replaced-${id}`;
    writeFileSync(copy, readFileSync(path), { mode: 0o600, flush: true });
    return copy;
  });
}

/** @throws if the certificate or its key cannot be read */
function readIntactCertificate(home: Home): X509Certificate | undefined {
  const certificate = new X509Certificate(readFileSync(home.clientCertificate));
  const key = createPrivateKey(readFileSync(home.clientKey));
  return certificate.checkPrivateKey(key) ? certificate : undefined;
}

/**
 * The client CAs of all homes have the same name, so only the signature tells them apart. This is
 * also true for a certificate whose signature is damaged.
 */
const isFromOtherHome = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  certificate.issuer === ca.subject && !tryOr(() => certificate.verify(ca.publicKey), false);

/**
 * Whether the home has issued it as its `root.crt`. Other certificates can name the root user too,
 * but those from `cert issue` are valid for a shorter time, and those for `--as` have an OU.
 */
const wasIssuedAsRoot = (
  certificate: X509Certificate,
  ca: X509Certificate,
  root: string,
): boolean =>
  isIssuedBy(certificate, ca) &&
  certificate.subjectAltName === `URI:${root}` &&
  !certificate.toLegacyObject().subject.OU &&
  hasOwnValidity(toCertificateRecord(certificate));

/** Checks only the serial number, because revoking a principal spares a home's own certificate. */
async function isRevoked({ serialNumber }: X509Certificate, store: Store): Promise<boolean> {
  const record = await new CertificateRecords(store).find(serialNumber);
  return record !== undefined && record.revokedMs !== null;
}
