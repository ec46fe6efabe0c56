// `keyspan cert issue`.
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CLIENT_FILES,
  isTunnelUrl,
  TUNNEL_FORMAT,
  type InstallationFile,
} from '../../client/remote/client-folder.js';
import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../core/system/home.js';
import { withFileAsync } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import type { CertificateDocument } from '../../protocol/keyspan/credential-actions.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, printResult } from '../../terminal/output.js';

interface IssueOptions extends SharedOptions {
  readonly principal: string;
  readonly out?: string;
  readonly endpoint?: string;
  readonly days?: number;
}

const ONLY_LOCAL =
  'Only this machine can reach the installation. For other machines, restart it with --bind and ' +
  'an access key of your own, and issue the folder again.';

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
  const status = await callOperator(findHome(options.home), 'Status');
  const tunnel = status.remote?.find(({ listener }) => listener === 'tunnel')?.address;
  const endpoint = given ?? tunnel ?? status.endpoints.aws;
  const issued = await requestCertificate(options);
  const cluster = status.cluster?.id;
  const files = await writeFolder(out, issued, {
    version: 1,
    endpoint,
    region: status.region,
    ...(cluster && { cluster }),
  });
  if (!options.json) {
    noteExpiry(issued);
    note(line`${files.installation} sends clients with KEYSPAN_CLIENT_DIR to ${endpoint}.`);
    if (tunnel === undefined) note(ONLY_LOCAL);
  }
  const { serial, notAfter } = issued;
  return printResult(
    options,
    { ...files, serial, notAfter, endpoint },
    [files.certificate, files.privateKey, files.serverCa].join('\n'),
  );
}

const requestCertificate = ({
  home,
  principal,
  days,
}: IssueOptions): Promise<CertificateDocument> =>
  callOperator(findHome(home), 'IssueCertificate', { principal, ...(days && { days }) });

/** This goes to standard error, because scripts read the files or their names from the output. */
function noteExpiry({ serial, notAfter }: CertificateDocument): void {
  if (serial && notAfter) note(line`The certificate ${serial} expires at ${notAfter}.`);
}

function parseEndpoint(text: string): string {
  const url = /^[^/]+:\d+$/.test(text) ? `http://${text}` : text;
  if (isTunnelUrl(url)) return new URL(url).origin;
  throw new KeyspanError('KeyspanUsage', `--endpoint must be ${TUNNEL_FORMAT}.`);
}

async function writeFolder(
  folder: string,
  issued: CertificateDocument,
  installation: InstallationFile,
): Promise<Record<keyof typeof CLIENT_FILES, string>> {
  await withFileAsync(folder, 'written', () => mkdir(folder, { recursive: true }));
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
