import { LIMITS } from '../../core/limits.js';
import { anything, flag, int, list, oneOf, open, optional, text } from '../../protocol/schema.js';
import { readReport } from '../runner/report-file.js';
import type { DrillPlan } from './plan.js';
import type { DrillRow } from './rows.js';
import { SERVER_EXITED } from './verdict.js';

const name = text({ max: 128 });
const reportRow = open({
  failure: name,
  result: name,
  required: optional(flag),
  reason: optional(anything),
  injected: optional(open({ call: name })),
  recovery: optional(open({ recovered: flag })),
  run: optional(open({ code: int({ min: 0, max: 512 }) })),
});
const reportFile = open({
  version: oneOf(1),
  // absent in a report of 0.6.0 or earlier
  gaps: optional(anything),
  rows: list(reportRow, { max: 16 * LIMITS.drill_call_names_max }),
});

/** 0.6.0 struck none of these calls, and so its reports say nothing about them. */
const NEWER_SITES = /(?:En|De)capsulate|^kms:(?:GenerateDataKey|Decrypt)$/;

/**
 * Reads an earlier report.
 * @returns a test of whether the same failure at the same call had failed in it in the same way,
 * or could not be drilled by the release that wrote it
 * @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read
 */
export function readDrillBaseline(
  path: string | undefined,
  { mustRecover, probe }: DrillPlan = {},
): (row: DrillRow) => boolean {
  if (path === undefined) return () => false;
  const { rows, gaps } = readReport(path, reportFile, 'drill');
  const isNewer = ({ failure, injected }: DrillRow): boolean =>
    gaps === undefined &&
    NEWER_SITES.test(injected?.call ?? '') &&
    !rows.some((one) => one.failure === failure && one.injected?.call === injected?.call);
  const failed = rows.filter(
    ({ result, required }) => /^(?:failed|hung)$/.test(result) || required,
  );
  const hadFailed = ({ failure, injected, result, run, recovery, reason }: DrillRow): boolean =>
    failed.some(
      (one) =>
        one.failure === failure &&
        one.injected?.call === injected?.call &&
        one.result === result &&
        one.run?.code === run?.code &&
        (one.reason === SERVER_EXITED) === (reason === SERVER_EXITED) &&
        !((mustRecover ?? probe) && one.recovery?.recovered && recovery?.recovered === false),
    );
  return (row) => hadFailed(row) || isNewer(row);
}
