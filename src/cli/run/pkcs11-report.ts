import { accessSync, constants } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/system/home.js';
import { withFile } from '../../core/text/input-file.js';
import { printable } from '../../core/text/printable-text.js';
import type { CheckReport, Finding } from '../../protocol/keyspan/pkcs11-trace.js';
import { callAdmin } from '../admin-client.js';
import type { ExitStatus } from '../child.js';
import { findOutput, writeOutputFile } from '../files/file-target.js';
import { formatCall, formatOutcome } from '../pkcs11/trace-text.js';
import { EXIT, note, printError } from '../terminal/output.js';

/** What `keyspan run` says about its command's PKCS #11 calls. */

export interface CheckOptions {
  readonly check?: 'cloudhsm' | undefined;
  /** the file for the report in JSON */
  readonly checkReport?: string | undefined;
  readonly checkFail?: boolean | undefined;
}

/** A daemon that hangs must not hold up the end of a failed run. */
const REFUSALS_TIMEOUT_MS = 2_000;

/**
 * Call it before the cluster starts, so that no command runs in vain.
 * @throws KeyspanError KeyspanUsage
 */
export function validateCheckOptions({ check, checkReport, checkFail }: CheckOptions): void {
  if (check === undefined && (checkReport !== undefined || checkFail)) {
    const option = checkFail ? '--check-fail' : '--check-report';
    throw new KeyspanError('KeyspanUsage', `${option} needs --check cloudhsm.`);
  }
  if (checkReport === undefined) return;
  const target = findOutput(checkReport);
  if (target.kind !== 'file') return;
  withFile(checkReport, 'written', () => accessSync(dirname(target.path), constants.W_OK));
}

export async function startCheck(home: Home, { check }: CheckOptions): Promise<void> {
  if (check !== undefined) await callAdmin(home, 'Pkcs11CheckStart');
}

/**
 * Prints the last refusals if the command failed, and the report of a check.
 * @returns how the run ends; the command's own failure takes precedence over the check's
 */
export async function reportOnCalls(
  home: Home,
  options: CheckOptions,
  ended: ExitStatus,
): Promise<ExitStatus> {
  if (ended.code !== 0) await printLastRefusals(home);
  if (options.check === undefined) return ended;
  const failed = ended.code === 0 ? { code: EXIT.failed } : ended;
  try {
    const report = await callAdmin(home, 'Pkcs11CheckReport');
    note(formatReport(report));
    if (options.checkReport !== undefined) {
      writeOutputFile(options.checkReport, `${JSON.stringify(report, null, 2)}\n`);
    }
    return options.checkFail && report.findings.length > 0 ? failed : ended;
  } catch (error) {
    printError(error);
    return failed;
  }
}

async function printLastRefusals(home: Home): Promise<void> {
  // the command may have stopped the daemon
  const { calls } = await callAdmin(home, 'Pkcs11Refusals', {}, REFUSALS_TIMEOUT_MS).catch(() => ({
    calls: [],
  }));
  if (calls.length === 0) return;
  const lines = new Set(calls.map((call) => `  ${formatCall(call)}\n    ${formatOutcome(call)}`));
  note(['The command failed. The last PKCS #11 calls that were refused:', ...lines].join('\n'));
}

const count = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? '' : 's'}`;

function formatReport({ calls, findings, omitted }: CheckReport): string {
  const found = findings.length === 0 ? 'no findings' : count(findings.length, 'finding');
  return [
    `CloudHSM check: ${found} in ${count(calls, 'PKCS #11 call')}.`,
    ...findings.map(formatFinding),
    ...(omitted > 0
      ? [`The list is full, so ${count(omitted, 'more finding')} went unlisted.`]
      : []),
  ].join('\n\n');
}

function formatFinding(finding: Finding): string {
  const { outcome, subject, reason, advice, firstCall } = finding;
  const heading = outcome === 'refused' ? 'Refused' : 'Different';
  return [
    `${heading}: ${subject} (${count(finding.count, 'time')})`,
    `  Why: ${reason}.`,
    `  First call: ${formatCall(firstCall)}`,
    `  Instead: ${advice}`,
  ]
    .map(printable)
    .join('\n');
}
