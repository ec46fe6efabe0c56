import { expect, test } from 'vitest';
import { formatResult } from '../../../../src/verdicts/drill/row-text.js';
import { judgeRun } from '../../../../src/verdicts/drill/rows.js';
import { FailedAttempts } from '../../../../src/verdicts/recorder/drills/failed-attempts.js';
import { RunningTests } from '../../../../src/verdicts/recorder/running-tests.js';

const call = 'kms:Sign';
const NORMAL = {
  code: 0,
  calls: { [call]: 1 },
  completed: { [call]: 1 },
  later: [],
  log: { whole: '' },
};
const HIT = { test: 'a', isHit: true, failure: 'KMSInvalidStateException' };
const OTHER = { test: 'b', isHit: false };

function judge(name: string, run: object, { usual = [], ...plan }: object = {}) {
  const normal = { ...NORMAL, failedAttempts: usual };
  const fired = { call, error: 'KMSInvalidStateException' };
  const runs = { ...plan, run: { ...NORMAL, fired, ...run }, normal, normals: [normal] };
  return judgeRun({ name, targets: [] }, runs);
}

test.each([
  ['kms-internal-error', [], 'passed'],
  ['kms-internal-error', [HIT], 'FAILED, failed attempt'],
  ['kms-internal-error', [{ ...HIT, failure: undefined }], 'FAILED, failed attempt'],
  ['request-refused', [HIT], 'passed, stopped cleanly'],
  ['request-refused', [{ ...HIT, failure: 'no such key' }], 'FAILED, failed attempt, hidden error'],
  ['request-refused', [{ ...HIT, failure: undefined }], 'inconclusive'],
])('%s with the failed attempts %j is %s', (name, failedAttempts, result) => {
  const row = judge(name, { failedAttempts });
  expect([formatResult(row), row.warning]).toEqual([result, undefined]);
});

test.each([
  ['the test that was hit also fails in the normal run', [HIT], [{ ...HIT, isHit: false }], true],
  ['another test has failed', [OTHER], [], true],
  ['another test has failed, as in the normal run', [OTHER], [OTHER], false],
])('a row passes if %s', (_, failedAttempts, usual, warns) => {
  const { result, warning } = judge('kms-internal-error', { failedAttempts }, { usual });
  expect([result, warning !== undefined]).toEqual(['passed', warns]);
});

test.each([
  [['test'], {}, 'passed'],
  [['test'], { includeSetUp: true }, 'passed, in test'],
  [['tear-down', 'set-up'], {}, 'passed, in set-up and tear-down'],
])('a row names the phases %j with %j', (hitPhases, plan, result) => {
  expect(formatResult(judge('kms-internal-error', { hitPhases }, plan))).toBe(result);
});

test.each([
  ['a retry', { name: 'a' }, false],
  ['a retry with another name', { name: 'a (2)', repeats: 'a' }, false],
  ["the rest of the attempt, such as a shared fixture's tear-down", { continues: true }, true],
])('whether the hit on an attempt counts for %s', async (_, next, isHit) => {
  const tests = new RunningTests();
  const attempts = new FailedAttempts();
  tests.attempts.listen((...failed) => attempts.noteFailure(...failed));
  const { TestBegin, TestEnd } = tests.handlers();
  const start = { name: 'a', pid: 1, owner: process.pid, isGroup: false };
  const first = await TestBegin(start);
  attempts.noteHit(tests.listAttempts(1));
  await TestEnd(first);
  await TestEnd({ ...(await TestBegin({ ...start, ...next })), failure: '' });
  expect(attempts.all).toEqual([{ test: 'a', isHit }]);
});

test.each([
  ["the first worker's process", 1, ['a']],
  ["the second worker's process", 2, ['b']],
  ['a server that the workers share', 3, ['a', 'b']],
  ['an unknown process', undefined, ['a', 'b']],
])('among two workers, a hit on %s counts for its tests', async (_, pid, hitTests) => {
  const tests = new RunningTests();
  const attempts = new FailedAttempts();
  tests.attempts.listen((...failed) => attempts.noteFailure(...failed));
  const { TestBegin, TestEnd } = tests.handlers();
  const common = { owner: process.pid, isGroup: false };
  const first = await TestBegin({ ...common, name: 'a', pid: 1 });
  const second = await TestBegin({ ...common, name: 'b', pid: 2 });
  attempts.noteHit(tests.listAttempts(pid));
  await TestEnd({ ...first, failure: '' });
  await TestEnd({ ...second, failure: '' });
  expect(attempts.all.filter(({ isHit }) => isHit).map((attempt) => attempt.test)).toEqual(
    hitTests,
  );
});
