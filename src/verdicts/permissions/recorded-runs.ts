import { assert } from '../../core/assert.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import type { RoleObservation, UsedPermissions } from '../../protocol/keyspan/role-actions.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import { findAuthenticationFaults, listUnauthenticated } from '../analysis/authentication.js';
import {
  explainMissingEvidence,
  formatFailures,
  UNAUTHENTICATED,
  type Expectations,
} from '../analysis/evidence.js';
import { printClosingLine } from '../../installation/closing-line.js';
import { note } from '../../terminal/output.js';
import { describeAwsRefusals } from '../../installation/aws-refusals.js';
import { describeFatalGaps, formatRemark, listRemarks } from '../analysis/record-text.js';
import { addTextToJobSummary } from '../runner/report-file.js';
import { explainIdleRole, warnOfOtherCallers } from '../runner/role-report.js';
import type { Runner } from '../runner/runner.js';

export interface RecordedRun
  extends UsedPermissions, Pick<RoleObservation, 'arn'>, Pick<RunRecord, 'denials' | 'gaps'> {
  /** the command's exit code, or 1 if it succeeded without showing anything about the role */
  readonly code: number;
  /** whether the command succeeded, but showed nothing about the role */
  readonly isIdle: boolean;
  /** explains the requests that were refused */
  readonly refusals: readonly string[];
  /** lists the requests that were not recorded for the role */
  readonly warnings: readonly string[];
}

const TRUNCATED =
  `Keyspan records ${LIMITS.recorded_permissions_max} combinations of an action and a resource, ` +
  `or ${LIMITS.recorded_permissions_max_bytes >> 20} MiB of them, and the command used more. ` +
  'Run fewer tests at a time.';

/** Runs a command several times from the same state, and records its permissions each time. */
export class RecordedRuns {
  readonly #runner: Runner;
  readonly #expectErrors: boolean | undefined;
  #count = 0;

  constructor(runner: Runner, { expectErrors }: Pick<Expectations, 'expectErrors'>) {
    this.#expectErrors = expectErrors;
    this.#runner = runner;
  }

  /** @param run.policy what the role may do in addition to its own policies */
  async run(run: { purpose: string; policy?: string | undefined }): Promise<RecordedRun> {
    this.#count += 1;
    note(`Run ${this.#count}, ${run.purpose}:`);
    const request = { role: { policy: run.policy, record: true } };
    // standard output is for the result
    const { code, record, loss } = await this.#runner.runCaptured(request, { echoes: true });
    if (code !== 0 || loss) await this.#runner.keepLogs(`run-${this.#count}`);
    if (!record)
      throw new KeyspanError('KeyspanRefused', `The run shows nothing, because ${loss}.`);
    const fatal = describeFatalGaps(record);
    const remarks = [fatal ?? [], listRemarks(record).flatMap(formatRemark)].flat().join('\n');
    if (this.#count === 1 && remarks) addTextToJobSummary('Permissions', remarks);
    if (fatal) throw new KeyspanError('KeyspanRefused', `The run shows nothing. ${fatal}`);
    const home = this.#runner.installation?.home;
    assert(home && record.role?.permissions, 'a finished run has its permissions');
    const { arn, permissions } = record.role;
    if (permissions.isTruncated) throw new KeyspanError('KeyspanRefused', TRUNCATED);
    const others = warnOfOtherCallers(record);
    const idle = code === 0 && (explainIdleRole(record) ?? this.#explainIdleRun(record));
    if (idle) note(idle);
    if (this.#count === 1) await printClosingLine(home);
    const refusals = await describeAwsRefusals(home);
    const { denials, gaps } = record;
    const listed = gaps.filter(({ kind }) => kind !== 'bypassed-role');
    return {
      ...permissions,
      arn,
      denials,
      gaps,
      code: idle ? 1 : code,
      isIdle: Boolean(idle),
      refusals: refusals ? [refusals] : listRemarks({ denials, gaps: [] }).flatMap(formatRemark),
      warnings: [
        ...(others ? [others] : []),
        ...listRemarks({ denials: [], gaps: listed }).flatMap(formatRemark),
      ],
    };
  }

  #explainIdleRun(record: RunRecord): string | undefined {
    // to this verdict, a denial is an answer. Later runs are judged by how they differ
    const expectErrors = this.#expectErrors ?? (record.denials.length > 0 || this.#count > 1);
    const missing =
      explainMissingEvidence(record, { expectsRequests: true, expectErrors }) ??
      this.#explainUnauthenticated(record);
    return missing && [missing, ...formatFailures(record.requests)].join('\n');
  }

  /** The policy would lack what these requests need, and this verdict has no baseline. */
  #explainUnauthenticated({ requests }: RunRecord): string | undefined {
    if (this.#expectErrors || listUnauthenticated(requests).length === 0) return undefined;
    const subjects = findAuthenticationFaults(requests).map(({ subject }) => line`  ${subject}`);
    return [UNAUTHENTICATED, ...subjects].join('\n');
  }
}
