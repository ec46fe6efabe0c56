// The two steps of `scripts/test --previous`. Between them, it installs the tools and builds.
//
//   main.mjs choose STAGE REVISION [FILTER…]  extracts the release, and prints the tools that its
//                                             tests need. An empty revision is the last release
//   main.mjs run STAGE COUNTS [OPTION…]       runs those tests, and writes their counts to a file
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { read } from '../testing/test-files.mjs';
import { LIST, readChanges } from './change-list.mjs';
import { judge } from './judgement.mjs';
import { Refusal } from './refusal.mjs';
import { findRelease } from './release.mjs';
import { isChosen, listUnusedNames } from './selection.mjs';
import { readStableLines } from './stable-lines.mjs';
import { assembleStage, extractRelease, locateScript, RELEASED } from './stage.mjs';
import { listManualStarts } from './wording.mjs';

const root = resolve(import.meta.dirname, '../..');

const say = (text) => process.stderr.write(`${text}\n`);
const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));

function narrow(chosen, filters, { version }) {
  const matches = (test, filter) => test.toLowerCase().includes(filter.toLowerCase());
  const unused = filters.find((filter) => !chosen.some((test) => matches(test, filter)));
  if (unused)
    throw new Refusal(`No test file of ${version} that --previous runs matches ${unused}`);
  if (filters.length === 0) return chosen;
  return chosen.filter((test) => filters.some((filter) => matches(test, filter)));
}

async function choose(stage, revision, ...filters) {
  const release = findRelease(root, revision);
  const changes = readChanges(read(LIST), release);
  extractRelease({ root, stage, release });
  const files = await import(locateScript(join(stage, RELEASED), 'testing/test-files.mjs'));
  const chosen = files.listTests().filter(isChosen);
  const unused = release.isLast ? listUnusedNames(chosen) : [];
  if (unused.length > 0) {
    const names = unused.join(', ');
    throw new Refusal(
      `${release.version} has no tests in ${names}. Update scripts/previous/selection.mjs.`,
    );
  }
  const tests = narrow(chosen, filters, release);
  writeFileSync(join(stage, 'plan.json'), JSON.stringify({ release, changes, chosen, tests }));
  const lines = files.listToolLines(tests.flatMap(files.readTags));
  process.stdout.write([...new Set(lines.flatMap(({ tools }) => tools))].join(' '));
}

/** @returns the results, whose failures vitest has printed */
function runVitest(stage, tests, options) {
  const resultsPath = join(stage, 'results.json');
  const plan = JSON.stringify({ stage, tests, resultsPath });
  const configuration = [
    `import configure from './${RELEASED}/vitest.config.ts';`,
    `import { adaptConfiguration } from './scripts/previous/configuration.mjs';`,
    `export default adaptConfiguration(configure({ mode: 'files' }), ${plan});`,
  ];
  writeFileSync(join(stage, 'vitest.config.ts'), configuration.join('\n'));
  const vitest = join(root, 'node_modules/.bin/vitest');
  spawnSync(vitest, ['run', ...options], { cwd: stage, stdio: 'inherit' });
  if (!existsSync(resultsPath)) throw new Refusal('vitest has ended without results.');
  return readJson(resultsPath);
}

function printJudgement({ problems, listed }, { version, isLast }) {
  if (listed > 0) say(`keyspan: ${LIST} explains ${listed} of the failed tests`);
  if (problems.length === 0) return;
  say(`keyspan: compared with ${version}:\n${problems.map((text) => `  ${text}`).join('\n')}`);
  say(
    isLast
      ? 'keyspan: repair each break. scripts/previous/DESIGN.md says what to list'
      : `keyspan: ${LIST} applies only to the last release`,
  );
}

async function run(stage, countsPath, ...options) {
  const { release, changes, chosen, tests } = readJson(join(stage, 'plan.json'));
  const source = `${release.version} (${release.commit.slice(0, 8)})`;
  say(`keyspan: running ${tests.length} of the test files of ${source} with today's build`);
  await assembleStage({ root, stage, release });
  const results = runVitest(stage, tests, options);
  const manualStarts = listManualStarts(join(stage, RELEASED));
  const currentStarts = listManualStarts(root);
  const promised = { stableLines: readStableLines(), manualStarts, currentStarts };
  const judgement = judge(results, { changes, chosen, promised });
  printJudgement(judgement, release);
  const { passed, listed, failed, skipped } = judgement;
  if (passed + listed + failed === 0) throw new Refusal('No test ran.');
  writeFileSync(countsPath, `${passed + listed} ${failed} ${skipped}\n`);
  if (failed > 0) process.exitCode = 1;
}

const [step, ...args] = process.argv.slice(2);
try {
  await { choose, run }[step](...args);
} catch (error) {
  if (!(error instanceof Refusal)) throw error;
  say(`keyspan: ${error.message}`);
  process.exitCode = 1;
}
