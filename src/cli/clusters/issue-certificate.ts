// `keyspan cert issue`.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  CLIENT_FILES,
  objectToTunnelUrl,
  type InstallationFile,
} from '../../client/remote/client-folder.js';
import { createFlushedFolder } from '../../core/files/flush.js';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { withFile } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import type { CertificateDocument } from '../../protocol/keyspan/credential-actions.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, printResult } from '../../terminal/output.js';
import {
  isLimitedToKms,
  preserveCertificate,
  requireReplaceable,
  requireSameEndpoint,
  warnOfReplaced,
} from './replaced-folder.js';
import { addHome } from '../../terminal/advised-home.js';

interface IssueOptions extends SharedOptions {
  readonly principal: string;
  readonly out?: string;
  readonly endpoint?: string;
  readonly days?: number;
  readonly kmsOnly?: boolean;
}

/** Without `out` it prints the key, then the certificate. */
export async function issueCertificate(options: IssueOptions): Promise<number> {
  if (options.out !== undefined) return await issueFolder(options, options.out);
  if (options.endpoint !== undefined)
    throw new KeyspanError('KeyspanUsage', '--endpoint needs --out.');
  const issued = await requestCertificate(options);
  if (!options.json) noteExpiry(issued);
  return printResult(options, issued, `${issued.privateKey.trim()}\n${issued.certificate.trim()}`);
}

async function issueFolder(options: IssueOptions, out: string): Promise<number> {
  const given = options.endpoint === undefined ? undefined : parseEndpoint(options.endpoint);
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  const tunnel = status.remote?.find(({ listener }) => listener === 'tunnel')?.address;
  const endpoint = given ?? tunnel ?? status.endpoints.aws;
  if (existsSync(out)) {
    // this fails if the path is not a folder
    createFolder(out);
    requireReplaceable(out);
  }
  if (given === undefined)
    requireSameEndpoint(home, out, { local: status.endpoints.aws, endpoint });
  const keepsLimit = options.kmsOnly === undefined && isLimitedToKms(out);
  const replaced = await preserveCertificate(home, out);
  const issued = await requestCertificate(keepsLimit ? { ...options, kmsOnly: true } : options);
  const cluster = status.cluster?.id;
  const files = await Promise.try(writeFolder, out, issued, {
    version: 1,
    endpoint,
    region: status.region,
    ...(cluster && { cluster }),
  }).catch(async (error: unknown) => {
    await revokeUnused(home, issued);
    throw error;
  });
  if (!options.json) {
    noteExpiry(issued);
    if (keepsLimit) note('Like the previous one, it reaches only KMS. --no-kms-only lifts that.');
    note(line`${files.installation} sends clients with KEYSPAN_CLIENT_DIR to ${endpoint}.`);
    if (tunnel === undefined) note(addHome(describeMissingTunnel(status.remote)));
  }
  if (replaced) warnOfReplaced(replaced);
  const { serial, notAfter, kmsOnly } = issued;
  return printResult(
    options,
    { ...files, serial, notAfter, kmsOnly, endpoint },
    [files.certificate, files.privateKey, files.serverCa].join('\n'),
  );
}

const requestCertificate = ({
  home,
  principal,
  days,
  kmsOnly,
}: IssueOptions): Promise<CertificateDocument> =>
  callOperator(findHome(home), 'IssueCertificate', {
    principal,
    ...(days && { days }),
    ...(kmsOnly && { kmsOnly }),
  });

/** This goes to standard error, because scripts read the files or their names from the output. */
function noteExpiry({ serial, notAfter }: CertificateDocument): void {
  note(line`The certificate ${serial} expires at ${notAfter}.`);
}

function parseEndpoint(text: string): string {
  const url = /^[^/]+:\d+$/.test(text) ? `http://${text}` : text;
  const objection = objectToTunnelUrl(url);
  if (objection) throw new KeyspanError('KeyspanUsage', `--endpoint ${objection}.`);
  return new URL(url).origin;
}

/** @param remote what other machines can reach */
export function describeMissingTunnel(remote: InstallationStatus['remote'] = []): string {
  const problem =
    remote.length === 0
      ? 'Only this machine can reach the installation.'
      : 'Other machines cannot reach the tunnel; `keyspan status` shows what they can reach.';
  return (
    `${problem} To use a folder on another machine, restart with --bind and an access key of ` +
    'your own, and issue the folder again.'
  );
}

/** Revokes a certificate whose folder could not be written. */
async function revokeUnused(home: Home, { certificate }: CertificateDocument): Promise<void> {
  // the error to report is the folder's
  await callOperator(home, 'CertificateRevoke', { certificate }).catch(() => undefined);
}

function createFolder(folder: string): void {
  withFile(folder, 'written', () => createFlushedFolder(folder));
}

function writeFolder(
  folder: string,
  issued: CertificateDocument,
  installation: InstallationFile,
): Record<keyof typeof CLIENT_FILES, string> {
  createFolder(folder);
  const files = {
    certificate: join(folder, CLIENT_FILES.certificate),
    privateKey: join(folder, CLIENT_FILES.privateKey),
    serverCa: join(folder, CLIENT_FILES.serverCa),
    installation: join(folder, CLIENT_FILES.installation),
  };
  const readable = { mode: 0o644 };
  writeOutputFile(files.privateKey, issued.privateKey, { isPrivate: true });
  writeOutputFile(files.certificate, issued.certificate, readable);
  writeOutputFile(files.serverCa, issued.serverCa, readable);
  writeOutputFile(files.installation, `${JSON.stringify(installation, null, 2)}\n`, readable);
  return files;
}
