import { LIMITS } from '../../core/limits.js';
import { flag, int, list, oneOf, open, optional, text } from '../../protocol/schema.js';
import { readReport } from '../runner/report-file.js';
import type { DrillPlan } from './plan.js';
import type { DrillRow } from './rows.js';

const name = text({ max: 128 });
const reportRow = open({
  failure: name,
  result: name,
  required: optional(flag),
  injected: optional(open({ call: name })),
  recovery: optional(open({ recovered: flag })),
  run: optional(open({ code: int({ min: 0, max: 512 }) })),
});
const reportFile = open({
  version: oneOf(1),
  rows: list(reportRow, { max: 16 * LIMITS.drill_call_names_max }),
});

/**
 * Reads an earlier report.
 * @returns a test of whether the same failure at the same call had failed in it in the same way
 * @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read
 */
export function readDrillBaseline(
  path: string | undefined,
  { mustRecover }: DrillPlan = {},
): (row: DrillRow) => boolean {
  const rows = path === undefined ? [] : readReport(path, reportFile, 'drill').rows;
  const failed = rows.filter(
    ({ result, required }) => /^(?:failed|hung)$/.test(result) || required,
  );
  return ({ failure, injected, result, run, recovery }) =>
    failed.some(
      (one) =>
        one.failure === failure &&
        one.injected?.call === injected?.call &&
        one.result === result &&
        one.run?.code === run?.code &&
        !(mustRecover && one.recovery?.recovered && recovery?.recovered === false),
    );
}
