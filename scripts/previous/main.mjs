// @ts-check
// The two steps of `scripts/test --previous`. Between them, it installs the tools and builds.
//
//   main.mjs choose STAGE [FILTER…]            extracts the last release, and prints its test files
//   main.mjs run STAGE COUNTS [OPTION…] FILE…  runs these files, and writes their counts to a file
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LIST, parseDifferences } from './differences.mjs';
import { judge } from './judgement.mjs';
import { chooseTests, runTests } from './release-tests.mjs';
import { findLastRelease } from './release.mjs';
import { assembleStage, extractRelease } from './stage.mjs';

/** @typedef {import('./stage.mjs').Stage} Stage */

const checkout = resolve(import.meta.dirname, '../..');

/** @param {string} path */
const read = (path) => readFileSync(join(checkout, path), 'utf8');
/** @param {string} text */
const say = (text) => process.stderr.write(`keyspan: ${text}\n`);

/** @type {(folder: string) => Stage} */
function describeStage(folder) {
  const { version } = JSON.parse(read('package.json'));
  const release = findLastRelease({ checkout, version });
  const released = join(folder, 'released');
  const today = join(folder, 'today');
  return { checkout, version, release, released, today };
}

/** @type {(stage: Stage, filters: string[]) => void} */
function choose(stage, filters) {
  extractRelease(stage);
  const chosen = chooseTests(stage.released);
  const tests = (filters.length > 0 ? filters : ['test/']).flatMap((filter) => {
    const matches = chosen.filter((test) => test.includes(filter));
    if (matches.length > 0) return matches;
    throw new Error(`no test file that --previous runs matches ${filter}`);
  });
  process.stdout.write([...new Set(tests)].join('\n'));
}

/** @type {(stage: Stage, args: string[]) => Promise<void>} */
async function run(stage, [countsPath = '', ...words]) {
  const { version, release, released } = stage;
  const unnamed = chooseTests(released).filter((test) => !words.includes(test));
  const differences = parseDifferences(read(LIST), { changelog: read('CHANGELOG.md'), version });
  const expected = differences.filter(({ file }) => !unnamed.includes(file));

  say(`running the manual of ${release.version} (${release.commit.slice(0, 8)}) on today's build`);
  assembleStage(stage);
  const { passed, listed, skipped, problems } = judge(await runTests(released, words), expected);

  if (listed > 0) say(`${LIST} explains ${listed} of the failed tests`);
  for (const problem of problems) say(problem);
  if (problems.length > 0) say('repair each break. scripts/previous/DESIGN.md says what to list');
  else if (passed + listed === 0) throw new Error('no test ran');
  writeFileSync(countsPath, `${passed + listed} ${problems.length} ${skipped}\n`);
  // vitest has set this for the listed failures too
  process.exitCode = problems.length > 0 ? 1 : 0;
}

const [step, folder = '', ...args] = process.argv.slice(2);
try {
  const stage = describeStage(folder);
  if (step === 'choose') choose(stage, args);
  else await run(stage, args);
} catch (error) {
  say(error instanceof Error ? error.message : String(error));
  process.exitCode = 1;
}
