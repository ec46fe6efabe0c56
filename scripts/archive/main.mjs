// Usage: node scripts/archive/main.mjs TARBALL FOLDER
// Turns Keyspan's npm tarball into the archive for this platform, and prints its path.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { ARTIFACTS, MODULE_FOLDER } from '../../dist/native-files/artifacts.js';
import { hasValidDigest } from '../../dist/native-files/build.js';
import { existsForPlatform } from '../../dist/native-files/lookup.js';
import { currentPlatform } from '../../dist/native-files/platform.js';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { CHECKSUMS_FILE, hashFile } from '../../dist/core/packaging/archive-check.js';
import { writeComponents } from './components.mjs';
import { checkNodeSupport } from './node-support.mjs';
import { addPackages } from './packages.mjs';
import { addRuntime, copyProgram, SPARE_FOLDER, write } from './runtime.mjs';
import { findOldestSystem, listBinaries } from './symbol-versions.mjs';
import { IS_MACOS, run } from './system-files.mjs';

const PLATFORM = currentPlatform();
const NAME = `keyspan-${readVersion()}-${PLATFORM}`;
const remove = (path) => rmSync(path, { recursive: true, force: true });

/**
 * Keeps only this platform's native files, all of which must be there.
 * @returns those without which Keyspan works too
 */
function selectNativeFiles(root) {
  const native = join(root, 'dist/native');
  for (const folder of readdirSync(native)) {
    if (![PLATFORM, 'any'].includes(folder)) remove(join(native, folder));
  }
  return Object.entries(ARTIFACTS).flatMap(([name, artifact]) => {
    const stable = join(root, MODULE_FOLDER, artifact.file);
    remove(stable);
    if (!existsForPlatform(name)) return [];
    const path = join(native, artifact.isPortable ? 'any' : PLATFORM, artifact.file);
    if (!hasValidDigest(artifact, path)) {
      throw new Error(`The tarball's ${relative(root, path)} is missing, damaged or out of date.`);
    }
    if (artifact.hasStablePath) copyProgram(path, stable);
    return artifact.isOptional ? [path, stable] : [];
  });
}

/** @param optional the files that do not count for the oldest system */
function addScripts(root, optional) {
  const binaries = listBinaries(root).filter((path) => !optional.includes(path));
  const isSpare = (path) => dirname(path) === join(root, SPARE_FOLDER);
  const read = (name) => readFileSync(packageFile(`scripts/archive/${name}`), 'utf8');
  const start = read('start-node')
    .replaceAll('@PLATFORM@', PLATFORM)
    .replaceAll('@OLDEST@', findOldestSystem(binaries.filter((path) => !isSpare(path))))
    .replaceAll('@OLDEST_FOR_SPARE@', findOldestSystem(binaries));
  write(join(root, 'runtime/start-node'), start, 0o755);
  for (const name of ['keyspan', 'cloudhsm-cli']) {
    write(join(root, 'bin', name), read('launcher'), 0o755);
  }
}

/** For `keyspan doctor`. Users may delete the manual, and change the examples. */
function addChecksums(root) {
  const lines = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => !/^(?:docs|examples)\/|\.md$/.test(path))
    .filter((path) => statSync(join(root, path)).isFile())
    .toSorted()
    .map((path) => `${hashFile(join(root, path))}  ${path}\n`);
  write(join(root, CHECKSUMS_FILE), lines.join(''));
}

/** Proves that the archive works, and fills the code cache, which a read-only copy cannot do. */
function runOnce(root) {
  const keyspan = join(root, 'bin/keyspan');
  const script = 'echo hello | "$0" encrypt - --key "$("$0" key create)" >/dev/null';
  const env = { PATH: process.env.PATH, HOME: dirname(root), TMPDIR: tmpdir() };
  // the archive has SoftHSM2, so this installs nothing
  run(keyspan, ['doctor', '--fix'], { env });
  run(keyspan, ['run', '--hsms', '1', '--', 'sh', '-ec', script, keyspan], { env });
}

async function packArchive(tarball, folder, scratch) {
  const root = join(scratch, NAME);
  run('tar', ['-xzf', tarball, '-C', scratch]);
  renameSync(join(scratch, 'package'), root);
  // JavaScript projects import the library from the tarball
  remove(join(root, 'dist/library'));
  const runtime = addRuntime(root);
  renameSync(join(root, 'dist/LICENSES.txt'), join(root, 'licenses/bundled-npm-packages.txt'));
  await writeComponents(root, { runtime, packages: addPackages(root) });
  addScripts(root, selectNativeFiles(root));
  addChecksums(root);
  runOnce(root);
  run('chmod', ['-R', 'a+rX,go-w', root]);
  mkdirSync(folder, { recursive: true });
  const archive = join(folder, `${NAME}.tar.gz`);
  const owner = IS_MACOS ? ['--uid=0', '--gid=0', '--no-xattrs'] : ['--owner=0', '--group=0'];
  // otherwise macOS adds a file of attributes for each file
  const env = { ...process.env, COPYFILE_DISABLE: '1' };
  run('tar', ['-czf', archive, '--numeric-owner', ...owner, '-C', scratch, NAME], { env });
  return archive;
}

const scratch = mkdtempSync(join(tmpdir(), 'keyspan-archive-'));
try {
  const [tarball, folder] = process.argv.slice(2).map((path) => resolve(path));
  process.stdout.write(`${await packArchive(tarball, folder, scratch)}\n`);
  const warning = checkNodeSupport();
  if (warning) process.stderr.write(`keyspan: warning: ${warning}\n`);
} catch (error) {
  process.stderr.write(`keyspan: cannot pack the archive: ${error.message}\n${error.stdout ?? ''}`);
  process.exitCode = 1;
} finally {
  remove(scratch);
}
