// What `keyspan cert issue --out` does about the files that a folder already has.
import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CLIENT_FILES } from '../../client/remote/client-folder.js';
import { ServiceError } from '../../client/service-error.js';
import { KMS_ONLY_URI } from '../../core/client-certificate-format.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { decodeJson } from '../../core/text/input-json.js';
import { readCertificates } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { callOperator } from '../../installation/operator-client.js';
import type { ClientCertificateStatus } from '../../protocol/keyspan/credential-actions.js';
import { requireReplaceableOutput, writeOutputFile } from '../../terminal/file-target.js';
import { note } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

/** A certificate that is still valid: its entry in the list, or else the path of its copy. */
type Replaced = { readonly listed: ClientCertificateStatus } | { readonly copy: string };

const INSTALLATION_FIELDS = ['version', 'endpoint', 'region', 'cluster'];

const read = <T>(path: string, parse: (bytes: Buffer) => T): T | undefined =>
  tryOr(() => readInputFile(path, LIMITS.certificate_file_max_bytes, parse), undefined);

/** Fails before anything is issued, and before a working folder is half overwritten. */
export function requireReplaceable(folder: string): void {
  for (const name of Object.values(CLIENT_FILES)) requireReplaceableOutput(join(folder, name));
  const path = join(folder, CLIENT_FILES.installation);
  if (!existsSync(path) || read(path, isOwnInstallationFile)) return;
  const message =
    line`${path} is not a file that Keyspan has written, or it is damaged. ` +
    'Move it away, or choose another folder with --out.';
  throw new KeyspanError('KeyspanUsage', message);
}

/** Users may edit the values, so only the names of the fields count. */
function isOwnInstallationFile(bytes: Buffer): boolean {
  if (bytes.length === 0) return true;
  const fields = Object.keys(decodeJson(bytes) ?? {});
  const hasOthers = fields.some((name) => !INSTALLATION_FIELDS.includes(name));
  return !hasOthers && fields.includes('version') && fields.includes('endpoint');
}

const readCertificate = (path: string): X509Certificate | undefined =>
  read(path, readCertificates)?.[0];

/** The limit counts even if the certificate has expired, or is another installation's. */
export function isLimitedToKms(folder: string): boolean {
  const names = readCertificate(join(folder, CLIENT_FILES.certificate))?.subjectAltName;
  return names?.split(', ').includes(`URI:${KMS_ONLY_URI}`) ?? false;
}

interface Addresses {
  /** the AWS endpoint for this machine's own clients */
  readonly local: string;
  /** what the folder would name from now on */
  readonly endpoint: string;
}

/**
 * A folder of this installation may name a load balancer or a mapped port, but the installation may
 * also have moved. Only the user knows which.
 * @throws KeyspanError KeyspanUsage
 */
export function requireSameEndpoint(
  home: Home,
  folder: string,
  { local, endpoint }: Addresses,
): void {
  const saved = read(join(folder, CLIENT_FILES.installation), decodeJson);
  const { endpoint: earlier } = (saved ?? {}) as { endpoint?: unknown };
  if (typeof earlier !== 'string' || earlier === endpoint) return;
  // a folder that was issued for this machine alone follows the installation
  if (earlier === local || (endpoint === local && earlier.startsWith('http://127.0.0.1:'))) return;
  const authority = readCertificate(join(folder, CLIENT_FILES.serverCa));
  if (authority?.fingerprint256 !== readCertificate(home.customerCa)?.fingerprint256) return;
  const message =
    line`The folder sends its clients to ${earlier}, but the installation listens at ` +
    line`${endpoint}. Give the right address as --endpoint.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** Makes sure that the folder's certificate can still be revoked after it has been overwritten. */
export async function preserveCertificate(
  home: Home,
  folder: string,
): Promise<Replaced | undefined> {
  const certificate = readCertificate(join(folder, CLIENT_FILES.certificate));
  if (!certificate || Date.parse(certificate.validTo) < Date.now()) return undefined;
  const listed = await addToList(home, certificate);
  if (listed) return listed.state === 'valid' ? { listed } : undefined;
  const copy = join(folder, `replaced-${certificate.serialNumber}.crt`);
  writeOutputFile(copy, certificate.toString(), { mode: 0o644 });
  return { copy };
}

/** @returns undefined if the certificate is another installation's */
async function addToList(
  home: Home,
  certificate: X509Certificate,
): Promise<ClientCertificateStatus | undefined> {
  try {
    return await callOperator(home, 'CertificateAdd', { certificate: certificate.toString() });
  } catch (error) {
    if (error instanceof ServiceError) return undefined;
    throw error;
  }
}

export function warnOfReplaced(replaced: Replaced): void {
  note("Warning: the folder's previous certificate was overwritten, but its copies stay valid.");
  if ('copy' in replaced) {
    note(addHome('To revoke it, give a copy to `keyspan cert revoke` where it was issued.'));
    note(line`${replaced.copy} is such a copy.`);
    return;
  }
  const revoke = addHome(inlineSh`keyspan cert revoke ${replaced.listed.serial}`);
  note(`To revoke it, run ${revoke}.`);
}
