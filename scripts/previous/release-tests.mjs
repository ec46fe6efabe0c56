// @ts-check
// Chooses the last release's tests that run its manual and examples, and runs them.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { parseCLI, startVitest } from 'vitest/node';

/** @typedef {import('./judgement.mjs').Result} Result */

const MANUAL_FOLDERS = /^test\/(?:manual|examples)\//;
const NAMES_EXAMPLE = /['`](?:docs\/guides|docs\/tutorials|examples)\//;

/**
 * The slow tests that are in the manual's folders, or that name a guide, a tutorial or an example.
 * @param {string} released
 */
export function chooseTests(released) {
  /** @param {string} test */
  const runsManual = (test) =>
    MANUAL_FOLDERS.test(test) || NAMES_EXAMPLE.test(readFileSync(join(released, test), 'utf8'));
  return readdirSync(join(released, 'test'), { recursive: true, encoding: 'utf8' })
    .map((name) => `test/${name}`)
    .filter((path) => path.endsWith('.slow.test.ts') && runsManual(path));
}

/** @param {{ message?: string, expected?: unknown, actual?: unknown }} error */
const describeError = ({ message, expected = '', actual = '' }) =>
  stripVTControlCharacters([message, expected, actual].join('\n'));

/** @type {(file: string, errors: readonly object[]) => Result[]} */
const describeOutsideTests = (file, errors) =>
  errors.length === 0 ? [] : [{ file, state: 'failed', errors: errors.map(describeError) }];

/**
 * @param {import('vitest/node').TestModule} module
 * @returns {Result[]}
 */
function describeFile(module) {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests()].map((test) => {
    const { state, errors = [] } = test.result();
    return { file, test: test.fullName, state, errors: errors.map(describeError) };
  });
  // a file that does not load, or whose hook throws, has errors that belong to no test
  const errors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  return [...tests, ...describeOutsideTests(file, errors)];
}

/**
 * Runs tests with the release's own configuration of vitest, which prints their failures.
 * @param {string} released
 * @param {string[]} words the files and options of vitest's command line
 * @returns {Promise<Result[]>}
 */
export async function runTests(released, words) {
  process.chdir(released);
  const { filter, options } = parseCLI(['vitest', 'run', '--mode=files', ...words]);
  const vitest = await startVitest('test', filter, options);
  await vitest.close();
  const unhandled = /** @type {object[]} */ (vitest.state.getUnhandledErrors());
  return [
    ...vitest.state.getTestModules().flatMap(describeFile),
    ...describeOutsideTests('vitest', unhandled),
  ];
}
