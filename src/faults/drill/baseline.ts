import { LIMITS } from '../../core/limits.js';
import { list, oneOf, open, optional, text } from '../../protocol/schema.js';
import { readReport } from '../../reports/report-file.js';
import type { DrillRow } from './rows.js';

const name = text({ max: 128 });
const reportFile = open({
  version: oneOf(1),
  rows: list(open({ failure: name, result: name, injected: optional(open({ call: name })) }), {
    max: 16 * LIMITS.drill_call_names_max,
  }),
});

/**
 * Reads an earlier report.
 * @returns a test of whether the same failure at the same call had failed in it
 * @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read
 */
export function readDrillBaseline(path: string | undefined): (row: DrillRow) => boolean {
  const rows = path === undefined ? [] : readReport(path, reportFile, 'drill').rows;
  const failed = rows.filter(({ result }) => result === 'failed' || result === 'hung');
  return ({ failure, injected }) =>
    failed.some((one) => one.failure === failure && one.injected?.call === injected?.call);
}
