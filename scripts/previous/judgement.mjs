// @ts-check
// Compares the results of the last release's tests with the listed differences.
import { LIST } from './differences.mjs';

/** @typedef {import('./differences.mjs').Difference} Difference */

/**
 * @typedef {object} Result
 * @property {string} file
 * @property {string} [test] missing for errors outside the tests, which no entry can excuse
 * @property {'passed' | 'failed' | 'skipped' | 'pending'} state
 * @property {string[]} errors each begins with its message, and goes on with the compared values
 */

/** @type {(difference: Difference, result: Result) => boolean} */
const isAbout = ({ file, test }, result) => file === result.file && test === result.test;

/** @type {(result: Result, differences: Difference[]) => string[]} */
function listObjections({ state, errors }, differences) {
  if (state === 'skipped') return [];
  if (state === 'pending') return ['did not finish'];
  const unlisted = errors.filter(
    (error) => !differences.some(({ failure }) => error.includes(failure)),
  );
  const stale = differences.filter(
    ({ failure }) => !errors.some((error) => error.includes(failure)),
  );
  return [
    ...unlisted.map((error) => `fails, and ${LIST} lacks it: ${error.split('\n')[0]}`),
    ...stale.map(({ failure }) => `is listed, but no longer fails with "${failure}"`),
  ];
}

/** @type {(subject: { file: string, test?: string }, objections: string[]) => string} */
const formatProblem = ({ file, test = '(outside its tests)' }, objections) =>
  [`${file} > ${test}`, ...objections].join('\n    ');

/**
 * @param {Result[]} results
 * @param {Difference[]} differences
 * @returns a problem for each test or entry that fails the run, and the numbers of the other tests
 */
export function judge(results, differences) {
  const counts = { passed: 0, listed: 0, skipped: 0 };
  const problems = differences
    .filter((difference) => !results.some((result) => isAbout(difference, result)))
    .map((difference) => formatProblem(difference, ['is listed, but no such test has run']));
  for (const result of results) {
    const own = differences.filter((difference) => isAbout(difference, result));
    const objections = listObjections(result, own);
    if (objections.length > 0) problems.push(formatProblem(result, objections));
    else if (result.state === 'passed') counts.passed += 1;
    else if (result.state === 'skipped') counts.skipped += 1;
    else counts.listed += 1;
  }
  return { ...counts, problems };
}
