// @ts-check
// Builds the two folders in which the last release's tests meet today's build (DESIGN.md).
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @typedef {object} Stage
 * @property {string} checkout
 * @property {string} version the checkout's
 * @property {import('./release.mjs').Release} release
 * @property {string} released the folder with the release's tests, and the modules that they import
 * @property {string} today the folder with today's build, and the release's manual and examples
 */

const MANUAL = ['README.md', 'docs', 'examples'];
/** Tests find their own programs and inputs through the package too. */
const FROM_RELEASE = [...MANUAL, 'test'];
const FOR_TESTS = ['test', 'src', 'scripts', 'package.json', 'tsconfig.json', 'vitest.config.ts'];

/** The release's tests get today's compilers and interpreters, as a user who upgrades does. */
const TOOLCHAINS = [
  'test/support/runner/declared-programs.ts',
  ...['current-python', 'go', 'java', 'machine-path'].map(
    (name) => `test/support/programs/${name}.ts`,
  ),
];

/**
 * The versions that the changelog tells a user to raise, in the release's projects and tests.
 * @type {[RegExp, string][]}
 */
const RAISED_VERSIONS = [
  // conda-forge lacks these packages for today's Python
  [
    /tools = condaPackages\('python=3\.12', 'pip', (.*)\);\n.*\n.*\n/g,
    `const python = await import('../support/programs/current-python.js');
    tools = python.pypiPackages([$1]);
    python.extendEnvironment(tools, join(folder, 'venv'));\n`,
  ],
  [/(?<=python=|PYTHON = ')3\.12/g, '3.15'],
  [/(?<=\bgo |\\ngo )1\.19\b/g, '1.27'],
  [/(?<=junit-jupiter(?::|<\/artifactId>\s*<version>))5[\d.]+/g, '6.1.3'],
  [/(?<=nodeMajor: )22/g, 'undefined'],
];

/** Without their times, the copied sources would look newer than the build. */
const COPY = { recursive: true, preserveTimestamps: true, verbatimSymlinks: true };

/** @type {(stage: Stage, paths: string[], folder: string) => void} */
function extract({ checkout, release }, paths, folder) {
  const archive = `${folder}.tar`;
  mkdirSync(folder, { recursive: true });
  execFileSync('git', ['archive', '--output', archive, release.commit, ...paths], {
    cwd: checkout,
  });
  execFileSync('tar', ['-xf', archive, '-C', folder]);
}

/** @param {Stage} stage */
export function extractRelease(stage) {
  extract(stage, FOR_TESTS, stage.released);
  extract(stage, FROM_RELEASE, stage.today);
}

/** @type {(folder: string) => string[]} */
const listFiles = (folder) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));

/**
 * A user who upgrades changes the version in a `pom.xml` or an install command too.
 * @param {Stage} stage
 */
function raiseVersion({ today, release, version }) {
  const old = new RegExp(`(?<![\\d.])${release.version.replaceAll('.', '\\.')}(?!\\.?\\d)`, 'g');
  const files = ['docs', 'examples'].flatMap((folder) => listFiles(join(today, folder)));
  for (const path of [join(today, 'README.md'), ...files]) {
    // this encoding keeps every byte
    writeFileSync(path, readFileSync(path, 'latin1').replaceAll(old, version), 'latin1');
  }
}

/** @param {Stage} stage */
function raiseToolchains({ today, released }) {
  const folders = ['docs', 'examples', 'test/kits'].map((folder) => join(today, folder));
  const tests = ['test/kits', 'test/examples'].map((folder) => join(released, folder));
  for (const path of [...folders, ...tests].flatMap(listFiles)) {
    let text = readFileSync(path, 'latin1');
    for (const [old, raised] of RAISED_VERSIONS) text = text.replaceAll(old, raised);
    writeFileSync(path, text, 'latin1');
  }
}

/** @param {Stage} stage */
function copyCheckout({ checkout, today }) {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const exclusions = FROM_RELEASE.map((path) => `:!${path}`);
  const output = execFileSync('git', [...list, ...exclusions], { cwd: checkout, encoding: 'utf8' });
  for (const path of [...(output.match(/[^\0]+/g) ?? []), 'dist', 'bin']) {
    if (existsSync(join(checkout, path))) cpSync(join(checkout, path), join(today, path), COPY);
  }
}

/**
 * The release's modules that would keep its tests from today's build, each with its new text.
 * @param {Stage} stage
 */
function listSubstitutes({ checkout, today }) {
  /** @type {(...parts: string[]) => string} */
  const quote = (...parts) => JSON.stringify(join(...parts));
  return {
    // Tests find every program and page here. The tools that they install outlive the stage, and
    // must not see its link to node_modules, because a Python environment remembers its paths.
    'dist/core/package-file.js': `
      import * as today from ${quote(today, 'dist/core/package-file.js')};
      export const readVersion = today.readVersion;
      const checkout = ${quote(checkout, '/')};
      export const packageFile = (path) =>
        path.startsWith('node_modules') ? checkout + path : today.packageFile(path);`,
    'dist/testing/testing.js': `export * from ${quote(today, 'dist/library/testing.mjs')};`,
    // it would run the release's command in the test's own process
    'test/support/daemon/quick-command.ts': `
      export { keyspan as quickKeyspan } from './command.js';`,
    // it would fail for each new kind of file in a home
    'test/support/daemon/home-check.ts': `
      export const UNRECOGNIZED = '';
      export const removeAndListUnrecognized = () => [];`,
    // it would bundle the release's programs
    'test/support/runner/compile.ts': 'export default () => {};',
  };
}

/** @param {Stage} stage */
function compileRelease(stage) {
  const options = ['-p', stage.released, '--noCheck', '--declaration', 'false'];
  execFileSync(join(stage.checkout, 'node_modules/.bin/tsc'), options, { stdio: 'inherit' });
  for (const [name, text] of Object.entries(listSubstitutes(stage))) {
    const path = join(stage.released, name);
    if (!existsSync(path)) {
      throw new Error(`${stage.release.version} lacks ${name}. Update scripts/previous/stage.mjs.`);
    }
    writeFileSync(path, text);
  }
}

/**
 * Completes a stage that has the extracted release. The checkout must have been built.
 * @param {Stage} stage
 */
export function assembleStage(stage) {
  const modules = join(stage.checkout, 'node_modules');
  raiseVersion(stage);
  raiseToolchains(stage);
  copyCheckout(stage);
  symlinkSync(modules, join(stage.today, 'node_modules'));
  // one folder higher, so that the caches of the release's vitest end with the stage
  symlinkSync(modules, join(stage.released, '../node_modules'));
  compileRelease(stage);
  for (const path of TOOLCHAINS) cpSync(join(stage.checkout, path), join(stage.released, path));
}
