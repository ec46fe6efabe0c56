import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificates, readPrivateKey, toTlsIdentity } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import {
  requireReplaceableOutput,
  writeOutputFile,
  requireDistinct,
} from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note } from '../../terminal/output.js';
import {
  addTextToJobSummary,
  clearReports,
  writeReport,
} from '../../verdicts/runner/report-file.js';
import { examine } from '../../verdicts/xks-check/examination.js';
import type { ProxyPlan } from '../../verdicts/xks-check/plan.js';
import {
  explainFailure,
  formatJunit,
  formatSummary,
} from '../../verdicts/xks-check/report-text.js';
import { describeRun, readSavedRun } from '../../verdicts/xks-check/saved-run.js';
import { AllowedAddresses } from '../../protocol/xks/allowed-addresses.js';
import type { ConnectionSettings } from '../../protocol/xks/https-connection.js';
import { CheckOutput } from './check-output.js';
import { readCa, readProxyAccess, type ProxyOptions } from './proxy-access.js';

type Names =
  | 'principal'
  | 'kmsKey'
  | 'deniedPrincipal'
  | 'otherKey'
  | 'disabledKey'
  | 'unusableKey';
type Files =
  | 'ca'
  | 'certificate'
  | 'privateKey'
  | 'otherCertificate'
  | 'otherCredential'
  | 'save'
  | 'verify'
  | 'report'
  | 'junit';

export interface XksCheckOptions
  extends SharedOptions, ProxyOptions, Pick<ProxyPlan, Names>, Partial<Record<Files, string>> {
  readonly key: string;
  readonly all?: boolean;
  readonly strict?: boolean;
  readonly rate?: number;
  readonly seconds?: number;
}

const CERTIFICATE_WARNING =
  'Warning: AWS KMS has no client certificate, so a proxy that needs one fails the check.';

/** Checks an XKS proxy. The exit code is 1 if a clause fails, or a required one is skipped. */
export async function checkXksProxy(options: XksCheckOptions): Promise<number> {
  const { save, rate = 50, seconds = 2 } = options;
  protectFiles(options);
  clearReports(options);
  const plan = readPlan(options);
  if (plan.settings.identity) note(CERTIFICATE_WARNING);
  if (save !== undefined) requireReplaceableOutput(save);
  const output = new CheckOutput(options);
  output.showProgress();
  const { report, samples } = await examine(plan, { rate, seconds }, (result) =>
    output.addResult(result),
  ).finally(() => output.clearProgress());
  output.finish(report);
  addTextToJobSummary('XKS proxy check', formatSummary(report));
  if (options.report !== undefined) writeReport(options.report, report);
  if (options.junit !== undefined) writeOutputFile(options.junit, formatJunit(report));
  if (save !== undefined && samples.length > 0)
    writeReport(save, describeRun(plan.keyId, samples, plan.earlier));
  else if (save !== undefined) note('Nothing was saved, because Decrypt has not succeeded.');
  return explainFailure(report) === undefined ? EXIT.ok : EXIT.failed;
}

function protectFiles(options: XksCheckOptions): void {
  const { report, junit, save, verify, credential, otherCredential, ca } = options;
  const { certificate, privateKey, otherCertificate } = options;
  const inputs = [credential, otherCredential, ca, certificate, privateKey, otherCertificate];
  requireDistinct([report, junit, save], inputs);
  requireDistinct([report, junit], [verify]);
  if (save !== undefined && verify === undefined && existsSync(save))
    note(line`${save} is replaced. To keep its ciphertexts, also give it to --verify.`);
}

function readPlan(options: XksCheckOptions): ProxyPlan {
  const { key: keyId, otherCredential, otherCertificate, verify } = options;
  const { principal, kmsKey, deniedPrincipal, otherKey, disabledKey, unusableKey } = options;
  if ([otherKey, disabledKey, unusableKey].includes(keyId))
    refuse('--key is given as another kind of key too.');
  const access = readProxyAccess(options);
  const otherAccess =
    otherCredential === undefined
      ? undefined
      : readProxyAccess({ ...options, credential: otherCredential });
  if (
    otherAccess &&
    (otherAccess.uriPath !== access.uriPath || otherAccess.accessKeyId === access.accessKeyId)
  ) {
    refuse(
      '--other-credential must have the same path as --credential, and another access key id.',
    );
  }
  const identity = readClientIdentity(options);
  if (otherCertificate !== undefined && !identity)
    refuse('--other-certificate needs --certificate.');
  const otherIdentity =
    otherCertificate === undefined
      ? undefined
      : (readIdentity(otherCertificate, otherCertificate) ??
        refuse('--other-certificate must contain its own private key.'));
  // allow any address, because the user chose the proxy explicitly
  const settings = {
    addresses: new AllowedAddresses(['0.0.0.0/0', '::/0'], { prefersIpv4: true }),
    ca: readCa(options.ca),
    identity,
  };
  const earlier = verify === undefined ? undefined : readSavedRun(verify, keyId);
  const names = { keyId, principal, kmsKey, deniedPrincipal, otherKey, disabledKey, unusableKey };
  return {
    ...names,
    access,
    otherAccess,
    settings,
    otherIdentity,
    earlier,
    isLoadChosen: options.rate !== undefined || options.seconds !== undefined,
    strict: options.strict,
  };
}

function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}

const readKeyFile = <T>(path: string, read: (bytes: Buffer) => T): T =>
  readInputFile(path, LIMITS.certificate_file_max_bytes, read);

const readIdentity = (certificate: string, privateKey: string): ConnectionSettings['identity'] =>
  toTlsIdentity(
    readKeyFile(certificate, readCertificates),
    readKeyFile(privateKey, readPrivateKey),
  );

/** @throws KeyspanError KeyspanUsage */
function readClientIdentity({
  certificate,
  privateKey,
}: XksCheckOptions): ConnectionSettings['identity'] {
  if (certificate === undefined && privateKey === undefined) return undefined;
  if (certificate === undefined || privateKey === undefined)
    refuse('--certificate and --private-key are only valid together');
  return (
    readIdentity(certificate, privateKey) ??
    refuse('--private-key does not belong to --certificate')
  );
}
