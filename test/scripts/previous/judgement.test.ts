import { expect, test } from 'vitest';
import { judge } from '../../../scripts/previous/judgement.mjs';

const FILE = 'test/a.slow.test.ts';
const ENTRY = { file: FILE, test: 'one', failure: 'differs', upgrading: 'Write the new name' };
const FAILED = { file: FILE, test: 'one', state: 'failed', errors: ['the text differs\na\nb'] };

/** Judges a run with one result. */
const judgeRun = ({ result = {}, differences = [ENTRY] }) =>
  judge([{ ...FAILED, ...result }], differences);

test.each([
  ['a passing test', { result: { state: 'passed', errors: [] }, differences: [] }, { passed: 1 }],
  ['a listed failure', {}, { listed: 1 }],
  ['the entry of a skipped test', { result: { state: 'skipped', errors: [] } }, { skipped: 1 }],
])('%s is accepted', (_what, run, counts) => {
  expect(judgeRun(run)).toEqual({ passed: 0, listed: 0, skipped: 0, problems: [], ...counts });
});

test.each([
  ['an unlisted failure', { differences: [] }, 'lacks it: the text differs'],
  ['an entry that no longer fails', { result: { state: 'passed', errors: [] } }, 'no longer fails'],
  ['another failure of a listed test', { result: { errors: ['timed out'] } }, 'lacks it: timed'],
  ['a second error of a listed test', { result: { errors: ['differs', 'lost'] } }, 'it: lost'],
  ['the same failure of another test', { result: { test: 'two' } }, 'lacks it: the text'],
  ['the same failure in another file', { result: { file: 'b' } }, 'lacks it: the text'],
  ['a failed hook', { result: { test: undefined } }, '(outside its tests)\n    fails'],
  ['a test that has not finished', { result: { state: 'pending' } }, 'did not finish'],
  ['an entry for no test', { differences: [ENTRY, { ...ENTRY, test: 'two' }] }, 'no such test'],
])('%s is a problem', (_what, run, problem) => {
  expect(judgeRun(run).problems).toContainEqual(expect.stringContaining(problem));
});
