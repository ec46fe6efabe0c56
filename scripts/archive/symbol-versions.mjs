// Finds the oldest system on which the archive's binaries run, from the symbols that they need.
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { IS_MACOS, run } from './system-files.mjs';

const ELF_MAGIC = Buffer.from('\x7fELF', 'latin1');
/** Features of the loader that a file can need, with the version of glibc that added each. */
const LOADER_FEATURES = { GLIBC_ABI_DT_RELR: 'GLIBC_2.36' };

export const compareVersions = (a, b) => a.localeCompare(b, 'en', { numeric: true });

function isElf(path) {
  const start = Buffer.alloc(ELF_MAGIC.length);
  const file = openSync(path);
  readSync(file, start);
  closeSync(file);
  return start.equals(ELF_MAGIC);
}

/** The paths of all programs and libraries for Linux below a folder. */
export const listBinaries = (folder) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter(isElf);

/** @returns {{ family: string, version: string }[]} such as `GLIBC` and `2.34` */
export function listNeededVersions(file) {
  const options = { env: { ...process.env, LC_ALL: 'C' }, maxBuffer: Infinity };
  const printed = run('readelf', ['--version-info', '--wide', file], options);
  // a version that the file itself defines has its flags before its name
  return [...printed.matchAll(/\bName: (\S+) +Flags:/g)].map(([, name]) => {
    const [, family = name, version = ''] =
      /^(\w+?)_(\d[\d.]*)$/.exec(LOADER_FEATURES[name] ?? name) ?? [];
    return { family, version };
  });
}

/** The oldest version of glibc or macOS that runs these files. musl's symbols have no versions. */
export function findOldestSystem(files) {
  // Homebrew builds each package for the version of macOS that installs it
  if (IS_MACOS) return `${run('sw_vers', ['-productVersion']).split('.')[0]}.0`;
  const needed = files.flatMap(listNeededVersions).filter(({ family }) => family === 'GLIBC');
  const versions = needed.map(({ version }) => version.split('.').slice(0, 2).join('.'));
  return ['2.0', ...versions].toSorted(compareVersions).at(-1);
}
