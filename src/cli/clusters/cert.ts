import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { findHome } from '../../core/system/home.js';
import { withFileAsync } from '../../core/text/input-file.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { printResult } from '../../terminal/output.js';

export function define(program: Command): void {
  const cert = program.add('cert', 'certificates of clients and clusters');
  cert
    .add('issue', 'issue a client certificate')
    .requiredOption('--principal <arn>', "ARN of the certificate's owner")
    .option(
      '--out <dir>',
      'directory for client.crt, client.key and customerCA.crt; by default it prints them',
    )
    .option('--days <n>', 'days of validity', integer(1, 3650))
    .handle(issueCertificate);
  cert
    .add('list', 'list the client certificates')
    .handleLazily(async () => (await import('./client-certificates.js')).listCertificates);
  cert
    .add('revoke', 'revoke a client certificate for good, also on its open connections')
    .argument('<certificate>', 'its serial number, its file, or its client folder')
    .handleLazily(async () => (await import('./client-certificates.js')).revokeCertificate);
  cert
    .add('sign', "sign an uninitialized cluster's CSR with the installation's CA")
    .requiredOption('--cluster <id>', 'cluster-…')
    .option('--out <dir>', 'directory for the certificate and customerCA.crt', '.')
    .handle(signCsr);
}

/** Issues a client certificate. Without `out` it prints the key, then the certificate. */
async function issueCertificate(
  options: SharedOptions & {
    readonly principal: string;
    readonly out?: string;
    readonly days?: number;
  },
): Promise<number> {
  const { principal, days } = options;
  const params = days === undefined ? { principal } : { principal, days };
  const issued = await callOperator(findHome(options.home), 'IssueCertificate', params);
  if (options.out === undefined) {
    const text = `${issued.privateKey.trim()}\n${issued.certificate.trim()}`;
    return printResult(options, issued, text);
  }
  const { out } = options;
  await withFileAsync(out, 'written', () => mkdir(out, { recursive: true }));
  const files = {
    certificate: join(out, 'client.crt'),
    privateKey: join(out, 'client.key'),
    serverCa: join(out, 'customerCA.crt'),
  };
  writeOutputFile(files.privateKey, issued.privateKey, { isPrivate: true });
  writeOutputFile(files.certificate, issued.certificate, { mode: 0o644 });
  writeOutputFile(files.serverCa, issued.serverCa, { mode: 0o644 });
  return printResult(options, files, Object.values(files).join('\n'));
}

/** Writes the two files that InitializeCluster takes, named as in the CloudHSM User Guide. */
async function signCsr(
  options: SharedOptions & { readonly cluster: string; readonly out: string },
): Promise<number> {
  const { cluster, out } = options;
  const signed = await callOperator(findHome(options.home), 'SignClusterCsr', { cluster });
  const files = {
    signedCert: join(out, `${cluster}_CustomerHsmCertificate.crt`),
    trustAnchor: join(out, 'customerCA.crt'),
  };
  const present = tryOr(() => readFileSync(files.trustAnchor, 'utf8'), signed.trustAnchor);
  if (present !== signed.trustAnchor) {
    const message = `${files.trustAnchor} belongs to another CA. Choose a directory with --out.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  await withFileAsync(out, 'written', () => mkdir(out, { recursive: true }));
  writeOutputFile(files.signedCert, signed.signedCert, { mode: 0o644 });
  writeOutputFile(files.trustAnchor, signed.trustAnchor, { mode: 0o644 });
  return printResult(options, files, Object.values(files).join('\n'));
}
