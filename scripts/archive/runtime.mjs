// Fills the archive's folder `runtime` with this machine's Node.js and SoftHSM2.
import { chmodSync, copyFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, delimiter, dirname, join, relative } from 'node:path';
import { packageFile } from '../../dist/core/package-file.js';
import {
  findUsualLibrary,
  readModuleProfile,
} from '../../dist/core/pkcs11-libraries/module-profile.js';
import {
  locateSoftHsmCache,
  nameCacheFiles,
} from '../../dist/core/pkcs11-libraries/softhsm-cache.js';
import { locateSoftHsm } from '../../dist/core/pkcs11-libraries/softhsm-library.js';
import { currentPlatform } from '../../dist/native-files/platform.js';
import { describeNode, describeSystemFile } from './components.mjs';
import { findLicence, findLicenceAbove, findPackagedLibrary, IS_MACOS } from './system-files.mjs';
import { listLibraries, readDebianLicence, run } from './system-files.mjs';

const UTIL = 'softhsm2-util';
/** All that an official build of Node.js loads, besides the C library. */
const COMPILER_LIBRARY = /^lib(?:stdc\+\+|gcc_s|atomic)\./;
/** For systems that lack those libraries. They can need a newer glibc than all other files. */
export const SPARE_FOLDER = 'runtime/spare';
/** Slim systems lack only this one, so it must be usable without the others. */
const ATOMIC_FOLDER = 'runtime/atomic';
const isSpare = (name) => COMPILER_LIBRARY.test(name) && currentPlatform().endsWith('-glibc');
const chooseSpareFolder = (name) => (name.startsWith('libatomic.') ? ATOMIC_FOLDER : SPARE_FOLDER);

export function write(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  chmodSync(path, mode);
}

export function copyProgram(from, to) {
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
  chmodSync(to, 0o755);
}

function addLicence(root, name, text) {
  if (text === '') throw new Error(`The licence of ${name} is not on this machine.`);
  write(join(root, 'licenses', `${name}.txt`), text);
}

function readNodeLicence() {
  const packaged = join(dirname(process.execPath), '../share/doc/nodejs/LICENSE');
  return existsSync(packaged) ? readFileSync(packaged, 'utf8') : findLicenceAbove(process.execPath);
}

/** SoftHSM2 is installed, or `keyspan doctor --fix` has unpacked it. */
function findSoftHsm(profile) {
  const usual = findUsualLibrary(profile);
  const cache = locateSoftHsmCache();
  if (usual !== undefined && usual === cache?.library) {
    const docs = join(cache.root, 'usr/share/doc');
    const licences = readdirSync(docs).map((name) => join(docs, name, 'copyright'));
    const text = licences.filter(existsSync).map(readDebianLicence).join('\n');
    return {
      library: usual,
      util: join(cache.root, 'usr/bin', UTIL),
      dependencies: cache.dependencies,
      readLicence: (path) => (path.startsWith(cache.folder) ? text : findLicence(path)),
    };
  }
  const util = process.env.PATH.split(delimiter)
    .map((folder) => join(folder, UTIL))
    // skip the wrapper of an enclosing `keyspan run`
    .find((path) => existsSync(path) && !existsSync(`${path}.conf`));
  if (usual === undefined || util === undefined) {
    throw new Error(`The archive needs SoftHSM2 and ${UTIL}. Run: keyspan doctor --fix`);
  }
  const { isInstalled, path, real } = locateSoftHsm(usual);
  return { library: isInstalled ? real : path, util, readLicence: findLicence };
}

/** macOS records the path of each library in the file that loads it, and signs that file. */
function relink(file, folder) {
  for (const { name } of listLibraries(file)) {
    const path = relative(dirname(file), join(folder, basename(name)));
    run('install_name_tool', ['-change', name, `@loader_path/${path}`, file]);
  }
  run('codesign', ['--force', '--sign', '-', file]);
}

/** @returns the components that it has added */
export function addRuntime(root) {
  const ofNode = listLibraries(process.execPath);
  const shared = ofNode.find(({ name }) => !COMPILER_LIBRARY.test(name));
  if (shared) {
    const problem = `${process.execPath} needs ${shared.name}, so it cannot be moved.`;
    throw new Error(`${problem} Pack with a build from https://nodejs.org/en/download.`);
  }
  const node = join(root, 'runtime/node');
  copyProgram(process.execPath, node);
  if (!IS_MACOS) run('strip', [node]);
  addLicence(root, 'node', readNodeLicence());

  const profile = readModuleProfile('softhsm2');
  const { library, util, dependencies, readLicence } = findSoftHsm(profile);
  // the same layout as the copy that `doctor --fix` unpacks
  const copy = nameCacheFiles(join(root, 'runtime/softhsm2'));
  for (const path of profile.libraries.linux) {
    write(join(copy.root, path), 'With --softhsm, programs can load SoftHSM2 from this path.\n');
  }
  const files = new Map([
    [copy.library, library],
    [join(copy.root, 'usr/bin', UTIL), util],
  ]);
  const ofSoftHsm = [library, util].flatMap((file) => listLibraries(file, dependencies));
  for (const { name, path } of [...ofNode, ...ofSoftHsm]) {
    if (isSpare(name)) {
      // the loader may prefer the libraries of a GCC whose licence and source no package names
      files.set(join(root, chooseSpareFolder(name), name), findPackagedLibrary(name) ?? path);
    } else {
      files.set(join(copy.dependencies, basename(name)), path);
    }
  }
  const components = [describeNode()];
  for (const [to, from] of files) {
    const [name] = basename(to).split('.');
    components.push(describeSystemFile(name, from));
    copyProgram(from, to);
    addLicence(root, name, readLicence(realpathSync(from)));
    if (IS_MACOS) relink(to, copy.dependencies);
  }
  copyProgram(packageFile(`native-config/bin/cached-${UTIL}`), join(copy.programs, UTIL));
  return components;
}
