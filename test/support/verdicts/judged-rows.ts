// Judges invented runs of a drill, without a daemon.
import type { FailureName } from '../../../src/protocol/keyspan/drill/drill.js';
import { judgeRun, type DrillRow } from '../../../src/verdicts/drill/rows.js';
import { OutputLog } from '../../../src/verdicts/runner/output-log.js';

const EMPTY_RUN = { code: 0, ms: 100, calls: {}, completed: {}, processes: 1, later: [] };

function completeRun({ output = '', ...fields }: { output?: string }): object {
  const log = new OutputLog();
  log.add(Buffer.from(output));
  return { ...EMPTY_RUN, output, log, ...fields };
}

/** Each run needs only the fields that differ from a successful run without calls. */
export function judgeRow(name: FailureName, given: { run: object; normal: object }): DrillRow {
  const run = completeRun(given.run);
  const normal = completeRun(given.normal);
  return judgeRun({ name, targets: [] }, { run, normal, normals: [normal] } as never);
}
