import { describe, expect, test } from 'vitest';
import { LIST, readChanges } from '../../../scripts/previous/change-list.mjs';
import { judge } from '../../../scripts/previous/judgement.mjs';
import { readStableLines } from '../../../scripts/previous/stable-lines.mjs';
import { listManualStarts } from '../../../scripts/previous/wording.mjs';
import { read } from '../../../scripts/testing/test-files.mjs';
import { packageFile } from '../../../src/core/package-file.js';
import { outputPattern } from '../../support/manual/walkthrough.js';

const FILE = 'test/a.test.ts';
const ENTRY = { file: FILE, test: 'one', failure: 'differs', reason: 'wording', why: 'Reworded.' };
const currentStarts = listManualStarts(packageFile('.'));
const promised = {
  stableLines: readStableLines(),
  manualStarts: [...currentStarts, 'Removed:'],
  currentStarts,
};

const toError = (message: string, expected = '', actual = '') => ({ message, expected, actual });
const DIFFERS = toError('the text differs');

/** Judges a run of one file with one test. */
function judgeRun({
  state = 'failed',
  errors = [DIFFERS],
  changes = [ENTRY],
  file = {},
  run = {},
}) {
  const tests = [{ name: 'one', state, errors: state === 'failed' ? errors : [] }];
  const files = [{ file: FILE, state, errors: [], tests, ...file }];
  const chosen = [FILE, 'test/other.test.ts'];
  return judge({ files, errors: [], ...run }, { changes, chosen, promised });
}

test.each([
  ['a passing test', { state: 'passed', changes: [] }, { passed: 1 }],
  ['a listed failure', {}, { listed: 1 }],
  ['the entry of a skipped test', { state: 'skipped' }, { skipped: 1 }],
  [
    'an entry for a file that was not named',
    { state: 'passed', changes: [{ ...ENTRY, file: 'test/other.test.ts' }] },
    { passed: 1 },
  ],
])('%s is accepted', (_what, run, counts) => {
  expect(judgeRun(run)).toMatchObject({ ...counts, failed: 0, problems: [] });
});

test.each([
  ['an unlisted failure', { changes: [] }, 'lacks it: the text differs'],
  ['an entry that no longer fails', { state: 'passed' }, 'no longer fails'],
  ['another failure of a listed test', { errors: [toError('timed out')] }, 'lacks it: timed out'],
  ['a second error of a listed test', { errors: [DIFFERS, toError('lost')] }, 'lacks it: lost'],
  ['an entry for no test', { changes: [ENTRY, { ...ENTRY, test: 'two' }] }, 'no such test'],
  ['an entry for no file', { changes: [ENTRY, { ...ENTRY, file: 'b' }] }, 'not among those'],
  [
    'a failed hook, even with an entry',
    { file: { errors: [DIFFERS] }, changes: [ENTRY, { ...ENTRY, test: '(outside its tests)' }] },
    'lacks it',
  ],
  ['a file whose worker has died', { state: 'pending', changes: [] }, 'did not finish'],
  ['an unhandled error', { run: { errors: [toError('crashed')] } }, 'crashed'],
])('%s fails the run', (_what, run, problem) => {
  const { failed, problems } = judgeRun(run);
  expect([failed, problems[0]]).toEqual([1, expect.stringContaining(problem)]);
});

describe.each([
  ['a whole text', (line: string) => `first\n${line}\nlast\n`],
  ['a part of a text', (line: string) => `"${line}"`],
  ['a field', (line: string) => `Object {\n  "stderr": StringContaining "${line}",\n}`],
  ["a page's output", (line: string) => String(outputPattern(`…\n${line}\n…\n`))],
])('in %s', (_what, toExpected) => {
  const judgeChange = (was: string, now: string, reason = 'wording') =>
    judgeRun({
      errors: [toError('differs', toExpected(was), `first\n${now}\nlast\n`)],
      changes: [{ ...ENTRY, reason }],
    }).problems;

  test.each([
    ['Refused: a key (1 time) [key-size]', 'Refused [key-size]: a key'],
    ['Refused: a key (1 time) [key-size]', 'Refused: a key (1 time)'],
    ['FAULT [hsm-degraded]: An HSM', 'Fault [hsm-degraded]: An HSM'],
    ['  Fix:  Use a longer key.', '  Remedy: Use a longer key.'],
    ['Calls by program: openssl (3)', 'Programs: openssl (3)'],
  ])('wording does not excuse a change from "%s" to "%s"', (was, now) => {
    expect(judgeChange(was, now)).toEqual([expect.stringContaining('scripts may rely on')]);
    expect(judgeChange(was, now, 'corrected')).toEqual([]);
  });

  test.each([
    ['Refused: a key (1 time) [key-size]', 'Refused: a short key (1 time) [key-size]'],
    ['  Fix:  Use a longer key.', '  Fix:  Use 2048 bits.'],
    ['Seldom seen: this line', 'Rarely seen: this line'],
  ])('wording excuses a change from "%s" to "%s"', (was, now) => {
    expect(judgeChange(was, now)).toEqual([]);
  });

  test.each([
    ['  Fix:  Use a longer key.', 0],
    ['Calls by program: openssl (3)', 0],
    ["Removed: a line that today's manual lacks", 1],
    ['Refused: a key (1 time) [key-size]', 1],
    ['FAULT [hsm-degraded]: An HSM', 1],
  ])('a move of "%s" behind an option meets %i objections', (line, objections) => {
    expect(judgeChange(line, '', 'moved')).toHaveLength(objections);
  });
});

test('a line with quotes is not lost just because vitest has escaped them', () => {
  const line = 'CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:"${PASSWORD_OF_ADMIN:?}" cloudhsm-cli';
  const expected = String(outputPattern(`${line}\n`));
  const judgeOutput = (printed: string) =>
    judgeRun({ errors: [toError('differs', expected, JSON.stringify(printed))], changes: [ENTRY] });
  expect(judgeOutput(`first ${line}`).problems).toEqual([]);
  expect(judgeOutput('first').problems).toEqual([expect.stringContaining('scripts may rely on')]);
});

describe('the list', () => {
  const LAST = { version: '0.9.0', isLast: true };
  const toList = (changes: unknown, since = '0.9.0') => JSON.stringify({ since, changes });

  test('of this checkout is valid', () => {
    expect(readChanges(read(LIST), { version: '0.1.0', isLast: false })).toEqual([]);
  });

  test('applies to the last release', () => {
    expect(readChanges(toList([ENTRY]), LAST)).toEqual([ENTRY]);
  });

  test.each([
    [toList([ENTRY], '0.8.0'), 'Set "since" to 0.9.0, and empty the list'],
    [toList([{ ...ENTRY, reason: 'flaky' }]), 'needs one of the reasons corrected, wording, moved'],
    [toList([{ ...ENTRY, failure: '' }]), 'needs a text in "failure"'],
    [toList([ENTRY, { ...ENTRY, skip: 'yes' }]), /Entry 2 .* unknown field "skip"/],
    ['', 'needs a list'],
    ['changes: [', 'not valid YAML'],
  ])('is refused: %s', (text, message) => {
    expect(() => readChanges(text, LAST)).toThrow(message);
  });
});
