import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import {
  readCertificates,
  readCertificatesPem,
  readPrivateKey,
  toTlsIdentity,
} from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { AllowedAddresses } from '../../xks/allowed-addresses.js';
import { examine, type Finding } from '../../verdicts/xks/examination.js';
import { measureLatency, type LatencyReport } from '../../verdicts/xks/latency.js';
import type { ConnectionSettings } from '../../xks/https-connection.js';
import { ProxyClient } from '../../xks/proxy-client.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, print, printJson } from '../../terminal/output.js';
import { readProxyAccess, type ProxyOptions } from './proxy-access.js';

export interface XksCheckOptions extends SharedOptions, ProxyOptions {
  readonly key: string;
  readonly ca?: string;
  readonly certificate?: string;
  readonly privateKey?: string;
  readonly rate?: number;
  readonly seconds?: number;
}

/** Checks an XKS proxy. The exit code is 1 if it violates a clause of the specification. */
export async function checkXksProxy(options: XksCheckOptions): Promise<number> {
  const access = readProxyAccess(options);
  const { ca, rate = 50, seconds = 2 } = options;
  const settings: ConnectionSettings = {
    // allow any address, because the user chose the proxy explicitly
    addresses: new AllowedAddresses(['0.0.0.0/0', '::/0']),
    ca: ca === undefined ? undefined : readKeyFile(ca, readCertificatesPem),
    identity: readClientIdentity(options),
  };
  const findings: Finding[] = [];
  for await (const finding of examine(access, options.key, settings)) {
    findings.push(finding);
    if (!options.json) print(describeFinding(finding));
  }
  using client = new ProxyClient(access, { ...settings, answerMs: XKS_BOUNDS.answer_ms });
  const latency = await measureLatency(client, options.key, { rate, seconds });
  const broken = [...findings, latency].filter(({ passed }) => !passed).length;
  if (options.json) printJson({ clauses: findings, latency });
  else print(`${describeLatency(latency)}\n\n${summary(broken, findings.length + 1)}`);
  return broken === 0 ? EXIT.ok : EXIT.failed;
}

const readKeyFile = <T>(path: string, read: (bytes: Buffer) => T): T =>
  readInputFile(path, LIMITS.certificate_file_max_bytes, read);

/** @throws KeyspanError KeyspanUsage */
function readClientIdentity({
  certificate,
  privateKey,
}: XksCheckOptions): ConnectionSettings['identity'] {
  if (certificate === undefined && privateKey === undefined) return undefined;
  if (certificate !== undefined && privateKey !== undefined) {
    const chain = readKeyFile(certificate, readCertificates);
    const identity = toTlsIdentity(chain, readKeyFile(privateKey, readPrivateKey));
    if (identity) return identity;
    throw new KeyspanError('KeyspanUsage', '--private-key does not belong to --certificate');
  }
  throw new KeyspanError('KeyspanUsage', '--certificate and --private-key are only valid together');
}

function describeFinding({ rule, passed, reason = '', exchange }: Finding): string {
  const sent = exchange?.sent ?? 'nothing was sent';
  const answered = exchange?.answered ?? 'no answer';
  const details = line`        ${sent}\n        ${answered}`;
  if (passed) return `${line`passed  ${rule}`}\n${details}`;
  return `${line`FAILED  ${rule}: ${reason}`}\n${details}`;
}

function describeLatency(report: LatencyReport): string {
  const { rate, seconds, requests, failed, median, p99, max, passed } = report;
  const rule = `99 % of answers within ${XKS_BOUNDS.answer_ms} ms`;
  return [
    `${passed ? 'passed' : 'FAILED'}  ${rule}`,
    `        ${requests} Encrypt requests, ${rate} a second for ${seconds} s; ${failed} failed`,
    `        half within ${median} ms, 99 % within ${p99} ms, all within ${max} ms`,
  ].join('\n');
}

const summary = (broken: number, all: number): string =>
  broken === 0 ? `All ${all} clauses passed.` : `${broken} of ${all} clauses failed.`;
