// Builds the folder in which a release's tests meet today's product (scripts/previous/DESIGN.md).
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { installOwnPackages } from './own-packages.mjs';
import { Refusal } from './refusal.mjs';

/** The stage's folder with the whole release. */
export const RELEASED = 'released';

const FROM_RELEASE = ['test', 'README.md', 'docs', 'examples'];

/** These helpers load a command's code or run a build step, so today's take their place. */
export const ADAPTERS = [
  'test/support/cluster/cloudhsm-lines.ts',
  'test/support/cluster/recorded-requests.ts',
  'test/support/daemon/quick-command.ts',
  'test/support/pkcs11/client-layout.ts',
  'test/support/programs/release-files.ts',
];

/** Tests find every program and file through this module. */
const PACKAGE_FILE = 'dist/core/package-file.js';

/** Without their times, the copied sources would look newer than the build. */
const COPY = { recursive: true, preserveTimestamps: true, verbatimSymlinks: true };

const listFiles = (folder) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));

/** Up to 0.12.0, the scripts that are now in folders were at the top of `scripts`. */
export function locateScript(released, path) {
  const current = join(released, 'scripts', path);
  return existsSync(current) ? current : join(released, 'scripts', basename(path));
}

/** @throws Refusal if the release's tests are too old to run on a stage */
export function extractRelease({ root, stage, release }) {
  const folder = join(stage, RELEASED);
  const archive = join(stage, 'released.tar');
  mkdirSync(folder);
  execFileSync('git', ['archive', '--output', archive, release.commit], { cwd: root });
  execFileSync('tar', ['-xf', archive, '-C', folder]);
  const needed = [
    locateScript(folder, 'testing/test-files.mjs'),
    locateScript(folder, 'build/pack-library.mjs'),
    join(folder, 'test/support/runner'),
  ];
  const missing = needed.find((path) => !existsSync(path));
  if (!missing) return;
  throw new Refusal(`${release.version} is too old for this: it lacks ${basename(missing)}.`);
}

function copyToday({ root, stage }) {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0');
  for (const path of [...files, 'dist', 'bin']) {
    const isWanted = path !== '' && !FROM_RELEASE.includes(path.split('/')[0]);
    if (isWanted && existsSync(join(root, path))) cpSync(join(root, path), join(stage, path), COPY);
  }
  symlinkSync(join(root, 'node_modules'), join(stage, 'node_modules'));
}

/** Today's advice may tell a user to run a script from `docs` that the release did not have. */
function addNewScripts({ root, stage }) {
  const scripts = readdirSync(join(root, 'docs')).filter((name) => name.endsWith('.sh'));
  for (const name of scripts) {
    cpSync(join(root, 'docs', name), join(stage, 'docs', name), { force: false });
  }
}

/** A user who upgrades changes the version in a `pom.xml` or an install command too. */
function raiseVersion({ stage, release }) {
  const { version } = JSON.parse(readFileSync(join(stage, 'package.json'), 'utf8'));
  const files = ['docs', 'examples'].flatMap((folder) => listFiles(join(stage, folder)));
  const old = new RegExp(`(?<![\\d.])${release.version.replaceAll('.', '\\.')}(?!\\.?\\d)`, 'g');
  for (const path of [...files, join(stage, 'README.md')]) {
    // this encoding keeps every byte
    writeFileSync(path, readFileSync(path, 'latin1').replaceAll(old, version), 'latin1');
  }
}

/** Makes a module export these names from another, and its other names as before. */
function redirectExports(module, names, target) {
  const original = module.replace(/\.js$/, '.original.js');
  renameSync(module, original);
  const lines = [
    `export * from './${basename(original)}';`,
    `export { ${names.join(', ')} } from ${JSON.stringify(target)};`,
  ];
  writeFileSync(module, lines.join('\n'));
}

const declares = (text, name) =>
  new RegExp(`^export (?:async )?(?:function\\*?|class|const) ${name}\\b`, 'm').test(text);

/** A test may import a public name from the library's entry, or from its own module. */
async function redirectLibrary({ stage }) {
  const released = join(stage, RELEASED);
  const { LIBRARY } = await import(locateScript(released, 'build/pack-library.mjs'));
  const redirections = [];
  for (const [name, path] of Object.entries(LIBRARY.input)) {
    const entry = join(released, path);
    const names = Object.keys(await import(entry));
    const target = join(stage, LIBRARY.dir, `${name}.mjs`);
    for (const module of listFiles(dirname(entry)).filter((file) => file.endsWith('.js'))) {
      const text = readFileSync(module, 'utf8');
      const own = module === entry ? names : names.filter((exported) => declares(text, exported));
      if (own.length > 0) redirections.push({ module, own, target });
    }
  }
  for (const { module, own, target } of redirections) redirectExports(module, own, target);
}

/**
 * Tools that the tests install outlive the stage in the checkout's `node_modules`. They must not
 * see the stage's link to it, because a Python environment, for example, remembers its paths.
 */
function redirectPackageFile({ root, stage }) {
  const quote = (...parts) => JSON.stringify(join(...parts));
  const module = `
    import { packageFile as findInStage } from ${quote(stage, PACKAGE_FILE)};
    export * from ${quote(stage, PACKAGE_FILE)};
    export const packageFile = (path) =>
      path.startsWith('node_modules') ? ${quote(root, '/')} + path : findInStage(path);`;
  writeFileSync(join(stage, RELEASED, PACKAGE_FILE), module);
}

/** The release's programs are never bundled, so no test can start its commands or its daemon. */
async function compileRelease({ root, stage }) {
  const options = ['-p', join(stage, RELEASED), '--noCheck', '--declaration', 'false'];
  execFileSync(join(root, 'node_modules/.bin/tsc'), options, { stdio: 'inherit' });
  redirectPackageFile({ root, stage });
  await redirectLibrary({ stage });
}

/** Completes a stage that has the extracted release. The checkout must have been built. */
export async function assembleStage(run) {
  const { root, stage } = run;
  copyToday(run);
  for (const path of FROM_RELEASE) cpSync(join(stage, RELEASED, path), join(stage, path), COPY);
  for (const path of ADAPTERS) cpSync(join(root, path), join(stage, path));
  raiseVersion(run);
  addNewScripts(run);
  installOwnPackages({ stage, released: join(stage, RELEASED) });
  await compileRelease(run);
}
