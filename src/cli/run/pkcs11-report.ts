// What `keyspan run` says about its command's PKCS #11 calls.
import { appendFileSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/system/home.js';
import { withFile } from '../../core/text/input-file.js';
import type { CheckTarget, TracedCall } from '../../protocol/keyspan/pkcs11-trace.js';
import { callOperator } from '../operator-client.js';
import type { ExitStatus } from '../child.js';
import { requireWritableOutput, writeOutputFile } from '../files/file-target.js';
import { formatCall, formatCaller, formatOutcome } from '../pkcs11/trace-text.js';
import { EXIT, note, printError } from '../terminal/output.js';
import {
  isClean,
  judgeReport,
  readBaseline,
  type Baseline,
  type Verdict,
} from './check-baseline.js';
import { formatReport, formatSummary } from './check-text.js';

export interface CheckOptions {
  readonly check?: CheckTarget | undefined;
  /** the file for the report in JSON */
  readonly checkReport?: string | undefined;
  readonly checkFail?: boolean | undefined;
  /** an earlier report, whose findings are accepted */
  readonly checkBaseline?: string | undefined;
}

interface PreparedCheck extends CheckOptions {
  readonly baseline: Baseline | undefined;
}

interface Installation {
  readonly home: Home;
  readonly isRedirecting: boolean;
}

const NOT_REACHED = 'No PKCS #11 call reached Keyspan. The command may have skipped its tests, or';
const NOT_REDIRECTED = `${NOT_REACHED}:
  - it lost LD_AUDIT, as under tox, sudo, docker exec, musl and ssh-agent.
    For these, run: keyspan softhsm install
  - it has its own build or copy of SoftHSM2. Name that file in KEYSPAN_HSM_MODULE.
  - it runs as another user, who gets the real SoftHSM2. Run Keyspan as that user.`;
const NOT_LOADED = `${NOT_REACHED}:
  - it loads another module than $KEYSPAN_PKCS11_MODULE. If that is SoftHSM2, add --softhsm.
  - it lost KEYSPAN_PKCS11_SOCKET, as under tox, sudo and docker exec.`;
const NOT_ANSWERING =
  'Warning: Keyspan no longer answers. If it has stopped, later programs used SoftHSM2 itself.';

/**
 * Call it before the cluster starts, so that no command runs in vain.
 * @throws KeyspanError KeyspanUsage
 */
export function prepareCheck(options: CheckOptions): PreparedCheck {
  const { check, checkReport, checkFail, checkBaseline } = options;
  const given = { fail: checkFail, report: checkReport, baseline: checkBaseline };
  const [name] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
  if (check === undefined && name !== undefined)
    throw new KeyspanError('KeyspanUsage', `--check-${name} needs --check cloudhsm.`);
  if (checkReport !== undefined) requireWritableOutput(checkReport);
  const baseline = checkBaseline === undefined ? undefined : readBaseline(checkBaseline);
  return { ...options, baseline };
}

export async function startCheck(home: Home, { check }: CheckOptions): Promise<void> {
  if (check !== undefined) await callOperator(home, 'Pkcs11CheckStart', { target: check });
}

/**
 * Prints the last refusals if the command failed, the report of a check, and a warning if calls
 * were expected and none came.
 * @returns how the run ends; the command's own failure takes precedence over the check's
 */
export async function reportOnCalls(
  { home, isRedirecting }: Installation,
  options: PreparedCheck,
  ended: ExitStatus,
): Promise<ExitStatus> {
  const expectsCalls = isRedirecting || options.check !== undefined;
  if (ended.code === 0 && !expectsCalls) return ended;
  // the command may have stopped the daemon
  const seen = await callOperator(home, 'Pkcs11Refusals').catch(() => undefined);
  if (seen && ended.code !== 0) printRefusals(seen.calls);
  if (expectsCalls && seen?.total === 0) note(isRedirecting ? NOT_REDIRECTED : NOT_LOADED);
  if (isRedirecting && !seen) note(NOT_ANSWERING);
  if (options.check === undefined) return ended;
  const failed = ended.code === 0 ? { code: EXIT.failed } : ended;
  try {
    const report = await callOperator(home, 'Pkcs11CheckReport');
    const verdict = judgeReport(report, options.baseline);
    if (report.calls > 0) note(formatReport(verdict));
    addToJobSummary(verdict);
    if (options.checkReport !== undefined) {
      writeOutputFile(options.checkReport, `${JSON.stringify(report, null, 2)}\n`);
    }
    return options.checkFail && !isClean(verdict) ? failed : ended;
  } catch (error) {
    printError(error);
    return failed;
  }
}

function printRefusals(calls: readonly TracedCall[]): void {
  if (calls.length === 0) return;
  const lines = new Set(
    calls.map((call) => `  ${formatCaller(call)} ${formatCall(call)}\n    ${formatOutcome(call)}`),
  );
  note(['The command failed. The last PKCS #11 calls that were refused:', ...lines].join('\n'));
}

/** A summary that cannot be written does not fail the job, whose log has the same report. */
function addToJobSummary(verdict: Verdict): void {
  const path = process.env['GITHUB_STEP_SUMMARY'];
  if (!path) return;
  try {
    withFile(path, 'written', () => appendFileSync(path, formatSummary(verdict)));
  } catch (error) {
    printError(error);
  }
}
