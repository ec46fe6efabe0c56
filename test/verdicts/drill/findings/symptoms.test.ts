import { expect, test } from 'vitest';
import { formatDetails } from '../../../../src/verdicts/drill/findings/row-finding.js';
import { judgeRun, toSavedReport } from '../../../../src/verdicts/drill/rows.js';

const call = 'kms:Sign';
const normal = {
  code: 0,
  ms: 100,
  output: '',
  calls: { [call]: 1 },
  completed: { [call]: 1 },
  processes: 1,
  later: [],
};
const fired = { call, nth: 1, error: 'ThrottlingException' };
const aftermath = {
  failedCalls: 1,
  successes: 1,
  successesInItsTime: 1,
  worksIn: 'same process',
  errors: [],
  stalled: [],
};

test.for([
  [
    'server exits',
    'The server exits when',
    { probes: { ending: 'server exited', sent: 1, failed: 1 } },
  ],
  ['fails after recovering', 'although the call succeeded as often', { aftermath }],
  [undefined, 'The command fails when', { completed: {} }],
] as const)('the symptom %s has the title "%s", and is not saved', ([symptom, title, changes]) => {
  const run = { ...normal, code: 1, fired, ...changes };
  const row = judgeRun(
    { name: 'kms-throttles', call } as never,
    { run, normal, normals: [normal] } as never,
  );
  expect(row.symptom).toBe(symptom);
  expect(formatDetails(row)).toContain(title);
  expect(JSON.stringify(toSavedReport({ rows: [row] } as never))).not.toContain('symptom');
});
