// Starts the check for a command, and reports on it afterwards.
import { appendFileSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/system/home.js';
import { readVariable } from '../../core/system/environment.js';
import { withFile } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import type { CheckTarget } from '../../protocol/keyspan/pkcs11-trace.js';
import type { WholeReport } from '../../protocol/keyspan/request-check.js';
import type { ExitStatus } from '../../installation/child.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { callOperator } from '../../installation/operator-client.js';
import { EXIT, note, printError } from '../../terminal/output.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { clearReports, writeReport } from '../runner/report-file.js';
import { isClean, judgeReport, readBaseline, type Baseline, type Verdict } from './verdict.js';

export interface CheckOptions {
  readonly check?: CheckTarget | undefined;
  /** the files for the report in JSON and in JUnit's XML */
  readonly checkReport?: string | undefined;
  readonly checkJunit?: string | undefined;
  readonly checkFail?: boolean | undefined;
  /** prints the whole report instead of a summary */
  readonly checkAll?: boolean | undefined;
  /** the only programs whose calls are checked */
  readonly checkPrograms?: readonly string[] | undefined;
  /** an earlier report, whose findings are accepted */
  readonly checkBaseline?: string | undefined;
}

export interface PreparedCheck extends CheckOptions {
  readonly baseline: Baseline | undefined;
  /** whether the check fails without PKCS #11 calls, even if AWS requests arrive */
  readonly expectsCalls: boolean;
}

/**
 * Separates the check's options from the others, and checks them before a cluster starts.
 * @throws KeyspanError KeyspanUsage
 */
export function takeCheckOptions<T extends CheckOptions>(
  options: T,
): [PreparedCheck, Omit<T, keyof CheckOptions>] {
  const {
    check,
    checkReport,
    checkJunit,
    checkFail,
    checkAll,
    checkBaseline,
    checkPrograms,
    ...rest
  } = options;
  const given = { fail: checkFail, report: checkReport, baseline: checkBaseline };
  const [name] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
  if (check === undefined && name !== undefined)
    throw new KeyspanError('KeyspanUsage', `--check-${name} needs --check cloudhsm.`);
  clearReports([checkReport, checkJunit], checkBaseline);
  const baseline = checkBaseline === undefined ? undefined : readBaseline(checkBaseline);
  const expectsCalls = baseline?.hadCalls === true || readVariable('SOFTHSM2_CONF') !== undefined;
  return [
    { check, checkReport, checkJunit, checkFail, checkAll, checkPrograms, baseline, expectsCalls },
    rest,
  ];
}

export async function startCheck(
  home: Home,
  { check, checkPrograms: programs }: CheckOptions,
): Promise<void> {
  if (check === undefined) return;
  const { cluster } = await callOperator(home, 'Status');
  const target = cluster?.fips ? 'cloudhsm-fips' : check;
  await callOperator(home, 'Pkcs11CheckStart', { target, programs });
}

/**
 * @param left the names of the command's processes that are still running
 * @returns how the run ends; the command's own failure takes precedence over the check's
 */
export async function finishCheck(
  home: Home,
  options: PreparedCheck,
  { ended, left }: { readonly ended: ExitStatus; readonly left: readonly string[] },
): Promise<ExitStatus> {
  const { checkReport, checkJunit, checkFail } = options;
  const failed = ended.code === 0 ? { code: EXIT.failed } : ended;
  try {
    const report = await fetchReport(home, left);
    const { formatJobSummary, formatJunit, formatLostJunit, formatLostSummary } =
      await import('./report-markup.js');
    if (typeof report === 'string') {
      note(report);
      addToJobSummary(() => formatLostSummary(report));
      if (checkJunit !== undefined) writeOutputFile(checkJunit, formatLostJunit(report));
      return failed;
    }
    const verdict = judgeReport(report, options);
    if (report.calls + report.requests > 0 || report.unseen || report.selection || left.length > 0)
      await printReport(verdict, options);
    addToJobSummary(() => formatJobSummary(verdict));
    if (checkReport !== undefined) writeReport(checkReport, report);
    if (checkJunit !== undefined) writeOutputFile(checkJunit, formatJunit(verdict, ended));
    return checkFail && !isClean(verdict) ? failed : ended;
  } catch (error) {
    printError(error);
    return failed;
  }
}

/** @returns the report, or the reason why there is none */
async function fetchReport(home: Home, left: readonly string[]): Promise<WholeReport | string> {
  try {
    const report = await callOperator(home, 'Pkcs11CheckReport');
    // a process can have two names: the kernel's has at most 15 characters
    const watched = report.running ?? [];
    const others = left.filter((name) => !watched.some((one) => one.slice(0, 15) === name));
    return { ...report, running: [...new Set([...watched, ...others])] };
  } catch (error) {
    return `The check has no result, because ${explainLostDaemon(error)}.`;
  }
}

async function printReport(
  verdict: Verdict,
  { checkAll, checkReport }: CheckOptions,
): Promise<void> {
  const { formatReport, formatSummary } = await import('./report-text.js');
  if (checkAll) return note(formatReport(verdict));
  const { text, isWhole } = formatSummary(verdict);
  if (isWhole) return note(text);
  const path = checkReport ?? keepFile('check.txt', `${formatReport(verdict)}\n`);
  const place = path === undefined ? '' : line`The whole report is in ${path}, and `;
  note(`${text}\n${place}keyspan check --all prints it.`);
}

/** A summary that cannot be written does not fail the job, whose log has the same report. */
function addToJobSummary(format: () => string): void {
  const path = process.env['GITHUB_STEP_SUMMARY'];
  if (!path) return;
  try {
    withFile(path, 'written', () => appendFileSync(path, format()));
  } catch (error) {
    printError(error);
  }
}
