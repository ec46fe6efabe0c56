// @module-tag packaging
// A copy of this checkout is released with one page of its own, and its build is then changed.
import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { stringify } from 'yaml';
import { LIST } from '../../../scripts/previous/differences.mjs';
import { packageFile, readVersion } from '../../../src/core/package-file.js';
import { git } from '../../support/programs/git.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SOURCES = ['.gitignore', 'README.md', 'package.json', 'tsconfig.json', 'vitest.config.ts'];
const FOLDERS = ['docs', 'examples', 'scripts', 'src', 'test', 'dist'];

const NEXT_VERSION = '99.0.0';
const PAGE = `
\`\`\`sh
keyspan --version
keyspan --help | grep -o ^Usage:
\`\`\`

\`\`\`text
${readVersion()}
Usage:
\`\`\`
`;
const FILE = 'test/manual/sample.slow.test.ts';
const TESTS = `
  import { execSync } from 'node:child_process';
  import { expect, test } from 'vitest';
  import * as testing from '../../src/testing/testing.js';
  import { quickKeyspan } from '../support/daemon/quick-command.js';
  import { withoutNpm } from '../support/manual/manual-examples.js';
  import { expectWalkthrough } from '../support/manual/walkthrough.js';

  const run = async (script) => execSync(script, { env: withoutNpm(), encoding: 'utf8' });
  test('page', () => expectWalkthrough(['docs/sample.md'], run));
  test('command', async () => {
    expect(String((await quickKeyspan(['--help'])).stdout)).toContain('Usage:');
  });
  test('library', () => expect(Object.keys(testing)).toContain('startKeyspan'));`;

const UPGRADING = 'The help has another heading';
const DIFFERENCES = [
  { file: FILE, test: 'page', failure: 'to match', upgrading: UPGRADING },
  { file: FILE, test: 'command', failure: 'Usage:', upgrading: UPGRADING },
  { file: FILE, test: 'library', failure: 'startKeyspan', upgrading: UPGRADING },
];

/** @returns a checkout that has begun the next version */
function releaseCopy(): string {
  const root = temporaryDirectory();
  // other tests may be writing there
  const filter = (path: string) => !/\/dist\/(?:cache|native)$/.test(path);
  for (const name of [...SOURCES, ...FOLDERS]) {
    cpSync(packageFile(name), join(root, name), { recursive: true, filter });
  }
  symlinkSync(packageFile('node_modules'), join(root, 'node_modules'));
  writeFileSync(join(root, 'docs/sample.md'), PAGE);
  writeFileSync(join(root, FILE), TESTS);
  git(root, 'init');
  git(root, 'add', '.');
  git(root, 'commit', '-m', 'Release');
  // only the release has the page and its tests
  git(root, 'rm', 'docs/sample.md', FILE);
  replaceIn(join(root, 'package.json'), `"${readVersion()}"`, `"${NEXT_VERSION}"`);
  writeFileSync(join(root, 'CHANGELOG.md'), `## ${NEXT_VERSION}\n`);
  writeFileSync(join(root, LIST), '[]');
  return root;
}

function replaceIn(path: string, from: string, to: string): void {
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll(from, to));
}

/** The sources stay as they are, so a test that used the release's code would still pass. */
function breakBuild(root: string): void {
  const commands = readdirSync(join(root, 'dist/cli')).filter((name) => name.endsWith('.cjs'));
  for (const name of commands) replaceIn(join(root, 'dist/cli', name), 'Usage:', 'Synopsis:');
  writeFileSync(join(root, 'dist/library/testing.mjs'), 'export const other = 1;');
}

/** Runs the steps of scripts/test without the build, and returns the counts. */
async function runPrevious(root: string): Promise<string> {
  const stage = temporaryDirectory();
  const counts = join(stage, 'counts');
  const main = ['node', 'scripts/previous/main.mjs'];
  const env = { PATH: inject('machinePath') };
  const chosen = await outputIn(root, [...main, 'choose', stage, 'manual/sample'], env);
  await outputIn(root, [...main, 'run', stage, counts, '--no-watch', chosen.trim()], env);
  return readFileSync(counts, 'utf8');
}

test("a release's manual runs on today's build", MANY_STEPS, async () => {
  const root = releaseCopy();
  await step('it passes with the same build', async () => {
    expect(await runPrevious(root)).toBe('3 0 0\n');
  });
  await step('it fails with a changed build', async () => {
    breakBuild(root);
    const printed = await runPrevious(root).catch((error: Error) => error.message);
    for (const { test: name } of DIFFERENCES) expect(printed).toContain(`> ${name}\n    fails`);
  });
  await step('the list alone excuses nothing', async () => {
    writeFileSync(join(root, LIST), stringify(DIFFERENCES));
    await expect(runPrevious(root)).rejects.toThrow('CHANGELOG.md lacks under Upgrading');
  });
  await step('it passes once Upgrading names the differences', async () => {
    const changelog = `## ${NEXT_VERSION}\n\n### Upgrading\n\n- ${UPGRADING}.\n`;
    writeFileSync(join(root, 'CHANGELOG.md'), changelog);
    expect(await runPrevious(root)).toBe('3 0 0\n');
  });
  await step('it fails for entries that no longer fail', async () => {
    cpSync(packageFile('dist/library/testing.mjs'), join(root, 'dist/library/testing.mjs'));
    await expect(runPrevious(root)).rejects.toThrow('> library\n    is listed, but no longer');
  });
});

test.each(['--update', '--failed', '--changed', '--slow'])('%s is refused', (option) => {
  const { status, stderr } = spawnSync(packageFile('scripts/test'), ['--previous', option]);
  expect([status, String(stderr)]).toEqual([1, expect.stringContaining('cannot be combined')]);
});
