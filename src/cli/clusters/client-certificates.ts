// `keyspan cert list` and `keyspan cert revoke`.
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArn } from '../../core/arn.js';
import { flushPathSync } from '../../core/files/flush.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { isEphemeral, type Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { CERTIFICATE_FILE } from '../../home/certificate-folders.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type {
  ClientCertificateStatus,
  RevokedPrincipal,
} from '../../protocol/keyspan/credential-actions.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, printResult, table } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

const NONE =
  'No client certificates are listed. Those from Keyspan 0.8.0 or earlier appear only once they ' +
  'are revoked.';

interface ListOptions extends SharedOptions {
  readonly revokedPrincipals?: boolean;
}

export async function listCertificates(options: ListOptions): Promise<number> {
  const listed = await callOperator(findHome(options.home), 'CertificateList');
  const { certificates, revokedPrincipals } = listed;
  if (options.revokedPrincipals) return printRevokedPrincipals(options, revokedPrincipals);
  const rows = certificates.map((certificate) => [
    certificate.serial,
    certificate.state,
    certificate.notAfter.slice(0, 'YYYY-MM-DD'.length),
    describeOwner(certificate),
  ]);
  const lines = [
    rows.length > 0 ? table(['SERIAL', 'STATE', 'EXPIRES', 'PRINCIPAL'], rows) : NONE,
    ...revokedPrincipals.map(
      ({ principal, revokedAt }) =>
        line`The unlisted certificates of ${principal} from before ${revokedAt} are revoked too.`,
    ),
  ];
  return printResult(options, certificates, lines.join('\n'));
}

function printRevokedPrincipals(
  options: SharedOptions,
  principals: readonly RevokedPrincipal[],
): number {
  const rows = principals.map(({ principal, revokedAt }) => [revokedAt, principal]);
  const text =
    rows.length > 0 ? table(['REVOKED', 'PRINCIPAL'], rows) : 'No principal has been revoked.';
  return printResult(options, principals, text);
}

function describeOwner({ principal, principalExists, kmsOnly }: ClientCertificateStatus): string {
  const limit = kmsOnly ? ' (KMS only)' : '';
  return principal + limit + (principalExists ? '' : ' (deleted, or never in IAM)');
}

interface RevokeOptions extends SharedOptions {
  readonly certificate?: string | undefined;
  readonly principal?: string;
}

export async function revokeCertificate(options: RevokeOptions): Promise<number> {
  const { certificate, principal } = options;
  if (certificate !== undefined && principal === undefined) {
    return await revokeOne(options, certificate);
  }
  if (principal !== undefined && certificate === undefined) {
    return await revokePrincipal(options, principal);
  }
  throw new KeyspanError('KeyspanUsage', 'Give either a certificate or --principal.');
}

async function revokeOne(options: SharedOptions, given: string): Promise<number> {
  const home = findHome(options.home);
  const certificate = readSerialOrFile(given);
  const revoked = await callOperator(home, 'CertificateRevoke', { certificate });
  await replaceOwnCopy(home, revoked);
  const text = line`Revoked the certificate ${revoked.serial} of ${revoked.principal}.`;
  return printResult(options, revoked, text);
}

async function revokePrincipal(options: SharedOptions, given: string): Promise<number> {
  const home = findHome(options.home);
  const spared = [readSerial(home.clientCertificate) ?? []].flat();
  const revoked = await callLongRunning(home, 'PrincipalRevoke', { principal: given, spared });
  const { principal, certificates, principalExists } = revoked;
  removeRoleCertificates(home, (path) => mayBelongTo(path, principal));
  const isOwnSpared = isHomesPrincipal(home, principal);
  const exception = isOwnSpared ? ", except a home's own" : '';
  const lines = [
    ...certificates.map(({ serial }) => line`Revoked the certificate ${serial}.`),
    line`No certificate that has been issued for ${principal} works any more${exception}.`,
  ];
  const code = printResult(options, revoked, lines.join('\n'));
  if (isOwnSpared) {
    const revoke = addHome(inlineSh`keyspan cert revoke ${home.clientCertificate}`);
    note(`This home's certificate and its copies still work. To replace it, run ${revoke}.`);
  }
  note("This does not affect the principal's access keys, or the passwords of HSM users.");
  if (!principalExists && certificates.length === 0) {
    note('Warning: IAM has no such principal, and no listed certificate was valid. Check the ARN.');
  }
  return code;
}

/** A home's own certificate is the root's. As in a revocation, the partition does not matter. */
function isHomesPrincipal(home: Home, principal: string): boolean {
  const arn = parseArn(principal);
  if (arn?.resource !== 'root') return false;
  return readNames(home.clientCertificate)?.includes(`:iam::${arn.account}:root`) ?? false;
}

const readNames = (path: string): string | undefined =>
  tryOr(() => new X509Certificate(readFileSync(path)).subjectAltName, undefined);

/** A match too many only makes `--as` issue a certificate again. */
function mayBelongTo(path: string, principal: string): boolean {
  const name = principal.split(/[:/]/).at(-1) ?? '';
  return readNames(path)?.toLowerCase().includes(name.toLowerCase()) ?? false;
}

/** OpenSSL prints a serial number as `serial=4A0F…` or as `4a:0f:…`. */
function readSerialOrFile(given: string): string {
  const digits = given.replace(/^(?:serial=|0x)/, '').replaceAll(':', '');
  if (/^[\da-f]{1,64}$/i.test(digits) && !existsSync(given)) return digits.toUpperCase();
  const inFolder = join(given, 'client.crt');
  const path = existsSync(inFolder) ? inFolder : given;
  return readClientCertificate(path).toString();
}

/** Skips the CAs of a chain. A revocation is final, so it does not guess among several clients. */
function readClientCertificate(path: string): X509Certificate {
  const certificates = readInputFile(path, LIMITS.certificate_file_max_bytes, readCertificates);
  const clients = certificates.filter(({ ca }) => !ca);
  const serials = new Set(clients.map(({ serialNumber }) => serialNumber));
  if (serials.size <= 1) return clients[0] ?? certificates[0];
  const message =
    `${path} holds ${serials.size} client certificates, so nothing was revoked. ` +
    `Revoke each by a file of its own, or by its serial number: ${[...serials].join(', ')}.`;
  throw new KeyspanError('KeyspanUsage', message);
}

const readSerial = (path: string): string | undefined =>
  tryOr(() => new X509Certificate(readFileSync(path)).serialNumber, undefined);

/** The next `--as` issues a missing certificate again. */
function removeRoleCertificates(home: Home, isRevoked: (path: string) => boolean): void {
  for (const name of readdirSync(home.secrets)) {
    const folder = join(home.secrets, name);
    const path = join(folder, CERTIFICATE_FILE);
    if (!existsSync(path) || !isRevoked(path)) continue;
    rmSync(folder, { recursive: true });
    if (!isEphemeral(home)) flushPathSync(home.secrets);
  }
}

/** The home's own commands, and those with `--as`, must go on working. */
async function replaceOwnCopy(
  home: Home,
  { serial, principal }: ClientCertificateStatus,
): Promise<void> {
  const isRevoked = (path: string): boolean => readSerial(path) === serial;
  removeRoleCertificates(home, isRevoked);
  if (!isRevoked(home.clientCertificate)) return;
  const issued = await issueReplacement(home, principal);
  // in place, so that the files keep their owner; a start replaces a pair that does not match
  const flush = !isEphemeral(home);
  writeFileSync(home.clientKey, issued.privateKey, { mode: 0o600, flush });
  writeFileSync(home.clientCertificate, issued.certificate, { flush });
  note(line`That was this home's own certificate, so ${home.clientCertificate} is now a new one.`);
}

const issueReplacement = (home: Home, principal: string) =>
  isHomesPrincipal(home, principal)
    ? callOperator(home, 'IssueHomeCertificate', { principal })
    : callOperator(home, 'IssueCertificate', { principal, days: 3_650 });
