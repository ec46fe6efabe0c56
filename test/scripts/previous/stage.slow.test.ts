// @module-tag packaging
// A copy of this checkout is its own release, and its build is then broken in several ways.
import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { git } from '../../support/programs/git.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SOURCES = ['.gitignore', 'README.md', 'package.json', 'tsconfig.json', 'vitest.config.ts'];
const FOLDERS = ['docs', 'examples', 'scripts', 'src', 'test', 'dist'];

/** For each way in which a test reaches Keyspan: such a test, and how to break what it reaches. */
const BREAKS = [
  ['test/client/envelope-source.test.ts', 'dist/library', 'source.destroy()', 'source.pause()'],
  ['test/client/client.test.ts', 'dist/library', 'KeyspanConnection', 'KeyspanLost'],
  ['test/cli/main.test.ts', 'dist/cli', 'await runProgram(args)', '9'],
  ['test/verdicts/report-targets.test.ts', 'dist/terminal', 'usage: 252', 'usage: 2'],
];
const TESTS = BREAKS.map(([file]) => file);

function copyAsRelease(): string {
  const root = temporaryDirectory();
  // other tests may be writing there
  const filter = (path: string) => !/\/dist\/(?:cache|native)$/.test(path);
  for (const name of [...SOURCES, ...FOLDERS]) {
    cpSync(packageFile(name), join(root, name), { recursive: true, filter });
  }
  symlinkSync(packageFile('node_modules'), join(root, 'node_modules'));
  git(root, 'init');
  git(root, 'add', '.');
  git(root, 'commit', '-m', 'Release');
  return root;
}

/** Runs the steps of scripts/test that follow the build, and returns the stage. */
async function runPrevious(root: string): Promise<string> {
  const stage = temporaryDirectory();
  const main = ['node', 'scripts/previous/main.mjs'];
  const env = { PATH: inject('machinePath') };
  await outputIn(root, [...main, 'choose', stage, 'HEAD', ...TESTS], env);
  await outputIn(root, [...main, 'run', stage, join(stage, 'counts'), '--maxWorkers=1'], env);
  return stage;
}

/** The sources stay as they are, so a test that used the release's code would still pass. */
function breakBuild(folder: string, from: string, to: string): void {
  const paths = readdirSync(folder)
    .filter((name) => /\.c?js$/.test(name))
    .map((name) => join(folder, name))
    .filter((path) => readFileSync(path, 'utf8').includes(from));
  expect(paths).not.toEqual([]);
  for (const path of paths) writeFileSync(path, readFileSync(path, 'utf8').replaceAll(from, to));
}

test("a release's tests reach today's library and commands", MANY_STEPS, async () => {
  const root = copyAsRelease();
  writeFileSync(join(root, 'docs/new.sh'), 'today');
  writeFileSync(join(root, 'docs/runbook.sh'), 'today');
  await step('they pass with the same build', async () => {
    const stage = await runPrevious(root);
    expect(readFileSync(join(stage, 'docs/new.sh'), 'utf8')).toBe('today');
    expect(readFileSync(join(stage, 'docs/runbook.sh'), 'utf8')).not.toBe('today');
    expect(readFileSync(join(stage, 'counts'), 'utf8')).toMatch(/^[1-9]\d* 0 0\n$/);
    // the tools that tests install there must still work when the stage is gone
    const released = await import(join(stage, 'released/dist/core/package-file.js'));
    expect(released.packageFile('node_modules/.cache')).toBe(join(root, 'node_modules/.cache'));
  });
  await step('they fail with a broken one', async () => {
    for (const [, folder, from, to] of BREAKS) breakBuild(join(root, folder), from, to);
    const printed = await runPrevious(root).catch((error: Error) => error.message);
    for (const file of TESTS) expect(printed).toMatch(new RegExp(`^  ${file} > .*\n +fails`, 'm'));
  });
});

test.each(['--update', '--failed', '--changed', '--slow'])('%s is refused', (option) => {
  const { status, stderr } = spawnSync(packageFile('scripts/test'), ['--previous', option]);
  expect([status, String(stderr)]).toEqual([1, expect.stringContaining('cannot be combined')]);
});
