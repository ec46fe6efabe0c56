import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { createFlushedFolder } from '../../core/files/flush.js';
import { tryOr } from '../../core/fallback.js';
import { findHome } from '../../home/find-home.js';
import { withFile } from '../../core/text/input-file.js';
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
      'write a folder for KEYSPAN_CLIENT_DIR, instead of printing the key and certificate',
    )
    .option(
      '--endpoint <url>',
      "the AWS endpoint's URL for this client, as http://HOST:PORT, " +
        'for example if Docker maps the port',
    )
    .option(
      '--kms-only',
      'allow only KMS requests; the client cannot log in as an HSM user, ' +
        'use PKCS #11 or get events',
    )
    .option('--no-kms-only', 'lift that limit from a folder, which otherwise keeps it')
    .option('--days <n>', 'days of validity; 365 by default', integer(1, 3650))
    .handleLazily(async () => (await import('./issue-certificate.js')).issueCertificate);
  cert
    .add('list', 'list the client certificates')
    .option(
      '--revoked-principals',
      'list the principals revoked with `cert revoke --principal`, instead of the certificates',
    )
    .handleLazily(async () => (await import('./client-certificates.js')).listCertificates);
  cert
    .add(
      'revoke',
      'revoke a client certificate permanently, even for connections that are already open',
    )
    .argument('[certificate]', 'its serial number, its file, or its client folder')
    .option('--principal <arn>', 'revoke every certificate that this principal has been issued')
    .handleLazily(async () => (await import('./client-certificates.js')).revokeCertificate);
  cert
    .add('sign', "sign an uninitialized cluster's CSR with the installation's CA")
    .requiredOption('--cluster <id>', "the cluster's id (cluster-…)")
    .option('--out <dir>', 'directory for the certificate and customerCA.crt', '.')
    .handle(signCsr);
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
  withFile(out, 'written', () => createFlushedFolder(out));
  writeOutputFile(files.signedCert, signed.signedCert, { mode: 0o644 });
  writeOutputFile(files.trustAnchor, signed.trustAnchor, { mode: 0o644 });
  return printResult(options, files, Object.values(files).join('\n'));
}
