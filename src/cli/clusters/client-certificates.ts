// `keyspan cert list` and `keyspan cert revoke`.
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import type { ClientCertificateStatus } from '../../protocol/keyspan/credential-actions.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, printResult, table } from '../../terminal/output.js';

const NONE =
  'No client certificates are listed. Those from Keyspan 0.8.0 or earlier appear only once they ' +
  'are revoked.';

export async function listCertificates(options: SharedOptions): Promise<number> {
  const { certificates } = await callOperator(findHome(options.home), 'CertificateList');
  const rows = certificates.map(({ serial, state, notAfter, principal, principalExists }) => [
    serial,
    state,
    notAfter.slice(0, 'YYYY-MM-DD'.length),
    principalExists ? principal : `${principal} (deleted, or never in IAM)`,
  ]);
  const text = rows.length > 0 ? table(['SERIAL', 'STATE', 'EXPIRES', 'PRINCIPAL'], rows) : NONE;
  return printResult(options, certificates, text);
}

export async function revokeCertificate(
  options: SharedOptions & { readonly certificate: string },
): Promise<number> {
  const home = findHome(options.home);
  const certificate = readSerialOrFile(options.certificate);
  const revoked = await callOperator(home, 'CertificateRevoke', { certificate });
  await replaceOwnCopy(home, revoked);
  const text = line`Revoked the certificate ${revoked.serial} of ${revoked.principal}.`;
  return printResult(options, revoked, text);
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

/** The home's own commands, and those with `--as`, must go on working. */
async function replaceOwnCopy(
  home: Home,
  { serial, principal }: ClientCertificateStatus,
): Promise<void> {
  const isRevoked = (path: string): boolean =>
    tryOr(() => new X509Certificate(readFileSync(path)).serialNumber === serial, false);
  // the next `--as` issues a missing certificate again
  for (const name of readdirSync(home.secrets)) {
    const folder = join(home.secrets, name);
    if (isRevoked(join(folder, 'client.crt'))) rmSync(folder, { recursive: true });
  }
  if (!isRevoked(home.clientCertificate)) return;
  const issued = await callOperator(home, 'IssueCertificate', { principal, days: 3_650 });
  writeFileSync(home.clientKey, issued.privateKey, { mode: 0o600 });
  writeFileSync(home.clientCertificate, issued.certificate);
  note(line`That was this home's own certificate, so ${home.clientCertificate} is now a new one.`);
}
