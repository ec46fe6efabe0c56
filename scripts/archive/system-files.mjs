// Asks the packing machine about the programs that go into the archive: which libraries they load,
// and under which licences.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isOnPath } from '../../dist/core/processes/environment.js';

export const IS_MACOS = process.platform === 'darwin';

/** The C library and its parts, or the libraries of macOS. */
const EVERY_SYSTEM_HAS = IS_MACOS
  ? /^\/(?:usr\/lib|System)\//
  : /^(?:.*\/)?(?:ld-|libc\.musl-|lib(?:c|m|dl|pthread|rt)\.so)/;

export const run = (program, args, options) =>
  execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', ...options });

/**
 * The libraries that a file loads, and that a minimal system may lack.
 * @param folder where else to look for them
 * @returns {{ name: string, path: string }[]} `name` is how the file refers to one
 */
export function listLibraries(file, folder = '') {
  if (IS_MACOS) {
    const names = [...run('otool', ['-L', file]).matchAll(/^\t(.+) \(compat/gm)].map(
      ([, it]) => it,
    );
    return names
      .filter((name) => !EVERY_SYSTEM_HAS.test(name) && basename(name) !== basename(file))
      .map((name) => ({ name, path: name }));
  }
  const listed = run('ldd', [file], { env: { ...process.env, LD_LIBRARY_PATH: folder } });
  return [...listed.matchAll(/^\s*(\S+) => (.+?)(?: \(0x\w+\))?$/gm)]
    .map(([, name, path]) => ({ name, path }))
    .filter(({ name }) => !EVERY_SYSTEM_HAS.test(name));
}

const readAll = (paths) => paths.map((path) => readFileSync(path, 'utf8')).join('\n');

/** Debian's copyright files refer to the texts of common licences. */
export function readDebianLicence(path) {
  const text = readFileSync(path, 'utf8');
  const common = new Set(text.match(/\/usr\/share\/common-licenses\/[\w.-]*\w/g));
  return `${text}\n${readAll([...common].filter((one) => existsSync(one)))}`;
}

export function findDebianPackage(path) {
  // dpkg may know the file by its path from before /lib became a link
  const pattern = `*/${basename(dirname(path))}/${basename(path)}`;
  const [name] = /^[^:\s]+(?=:)/m.exec(run('dpkg-query', ['--search', pattern])) ?? [];
  return name;
}

const askDpkg = (path) => readDebianLicence(`/usr/share/doc/${findDebianPackage(path)}/copyright`);

function askRpm(path) {
  const files = run('rpm', ['--query', '--file', path, '--licensefiles']).split('\n');
  // the C++ library's licence is in another package of the compiler
  if (basename(path).startsWith('libstdc++')) return askRpm(join(dirname(path), 'libgcc_s.so.1'));
  return readAll(files.filter((file) => existsSync(file)));
}

/** Alpine's packages name their licences, and the package spdx-licenses-text has the texts. */
function askApk(path) {
  const [, name] = /owned by (\S+)-[^-]+-r\d+$/m.exec(run('apk', ['info', '--who-owns', path]));
  const about = run('apk', ['info', '--license', '--webpage', name]);
  const texts = about.split(/[\s()]+/).map((word) => `/usr/share/spdx/text/${word}.txt`);
  const found = texts.filter((file) => existsSync(file));
  return found.length === 0 ? '' : `${about}\n${readAll(found)}`;
}

/** Node.js and Homebrew's packages have their licence in a folder above the file. */
export function findLicenceAbove(path) {
  const folder = dirname(path);
  if (folder === '/') return '';
  const names = readdirSync(folder).filter((name) => /^(?:LICEN[CS]E|COPYING)/.test(name));
  return readAll(names.map((name) => join(folder, name))) || findLicenceAbove(folder);
}

/** @param questions a function for each package manager, by the name of its program */
export function askPackageManager(file, questions) {
  const [, ask] = Object.entries(questions).find(([program]) => isOnPath(program)) ?? [];
  try {
    return ask?.(realpathSync(file));
  } catch {
    // no package has the file
    return undefined;
  }
}

/** @returns the licence of an installed file, or an empty string */
export const findLicence = (file) =>
  askPackageManager(file, { 'dpkg-query': askDpkg, rpm: askRpm, apk: askApk }) ||
  findLicenceAbove(realpathSync(file));

/** The distribution's own copy of a library, even if the link `name` leads to another one. */
export function findPackagedLibrary(name) {
  const [, folder] = /=> (\S+)\/libc\.so\.6/.exec(run('ldd', [process.execPath]));
  return readdirSync(folder)
    .filter((file) => file.startsWith(name))
    .map((file) => join(folder, file))
    .find((path) => findLicence(path) !== '');
}
