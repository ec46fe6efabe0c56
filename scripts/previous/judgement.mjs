// Compares the results of a release's tests with the reviewed list.
import { LIST } from './change-list.mjs';
import { findLostLine } from './wording.mjs';

const OUTSIDE_TESTS = '(outside its tests)';

const isFinished = (state) => state !== 'pending' && state !== 'queued';

function listFailures({ files, errors }) {
  const inFiles = files.flatMap(({ file, state, errors: ownErrors, tests }) => [
    ...ownErrors.map((error) => ({ file, test: OUTSIDE_TESTS, error })),
    ...(isFinished(state) ? [] : [{ file, test: OUTSIDE_TESTS, error: toError('did not finish') }]),
    ...tests.flatMap((test) => test.errors.map((error) => ({ file, test: test.name, error }))),
  ]);
  return [...inFiles, ...errors.map((error) => ({ file: 'vitest', test: OUTSIDE_TESTS, error }))];
}

const toError = (message) => ({ message, expected: '', actual: '' });

/** A failure outside the tests may have kept any of them from running, so no entry can cover it. */
const covers = (entry, { file, test, error }) =>
  test !== OUTSIDE_TESTS &&
  entry.file === file &&
  entry.test === test &&
  Object.values(error).some((text) => text.includes(entry.failure));

function findObjection(failure, changes, promised) {
  const entry = changes.find((change) => covers(change, failure));
  if (!entry) return `fails, and ${LIST} lacks it: ${failure.error.message.split('\n')[0]}`;
  if (entry.reason === 'corrected') return undefined;
  const kept = entry.reason === 'moved' ? exceptStillShown(promised) : promised;
  const lost = findLostLine(failure.error, kept);
  return lost && `has the reason ${entry.reason}, but scripts may rely on the line "${lost}"`;
}

/** Tests run today's manual, so some command still prints each line that the manual shows. */
const exceptStillShown = ({ stableLines, manualStarts, currentStarts }) => ({
  stableLines,
  manualStarts: manualStarts.filter((start) => !currentStarts.includes(start)),
});

/** An entry is not judged if its test was skipped, or if file names have left its file out. */
function findStaleness(entry, { results, failures, chosen }) {
  if (failures.some((failure) => covers(entry, failure))) return undefined;
  if (!chosen.includes(entry.file)) return 'is listed, but its file is not among those that run';
  const file = results.files.find((candidate) => candidate.file === entry.file);
  if (!file || file.errors.length > 0) return undefined;
  const test = file.tests.find(({ name }) => name === entry.test);
  if (!test) return 'is listed, but the file has no such test';
  if (test.state === 'passed') return 'is listed, but no longer fails';
  return test.state === 'failed' ? `no longer fails with "${entry.failure}"` : undefined;
}

const nameTest = ({ file, test }) => `${file} > ${test}`;

/**
 * @param chosen all files that a run without file names has
 * @returns the numbers of tests that `passed`, `failed` or failed as `listed`, and the `problems`
 */
export function judge(results, { changes, chosen, promised }) {
  const failures = listFailures(results);
  const objections = [
    ...failures.map((failure) => [nameTest(failure), findObjection(failure, changes, promised)]),
    ...changes.map((entry) => [
      nameTest(entry),
      findStaleness(entry, { results, failures, chosen }),
    ]),
  ].filter(([, objection]) => objection);
  const failed = new Set(objections.map(([name]) => name));
  const listed = new Set(failures.map(nameTest).filter((name) => !failed.has(name)));
  const tests = results.files.flatMap((file) => file.tests);
  const count = (wanted) => tests.filter(({ state }) => state === wanted).length;
  return {
    passed: count('passed'),
    skipped: count('skipped'),
    listed: listed.size,
    failed: failed.size,
    problems: objections.map(([name, objection]) => `${name}\n    ${objection}`),
  };
}
