import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { withFileAsync } from '../../core/text/input-file.js';
import { findHome } from '../../core/system/home.js';
import { callAdmin } from '../admin-client.js';
import { writeOutputFile } from '../files/file-target.js';
import { printResult } from '../terminal/output.js';
import type { SharedOptions } from '../global-options.js';

/** Issues a client certificate. Without `out` it prints the key, then the certificate. */
export async function issueCertificate(
  options: SharedOptions & {
    readonly principal: string;
    readonly out?: string;
    readonly days?: number;
  },
): Promise<number> {
  const { principal, days } = options;
  const params = days === undefined ? { principal } : { principal, days };
  const issued = await callAdmin(findHome(options.home), 'IssueCertificate', params);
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
export async function signCsr(
  options: SharedOptions & { readonly cluster: string; readonly out: string },
): Promise<number> {
  const { cluster, out } = options;
  const signed = await callAdmin(findHome(options.home), 'SignClusterCsr', { cluster });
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
