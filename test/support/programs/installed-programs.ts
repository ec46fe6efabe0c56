import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';

const CACHE = packageFile('node_modules/.cache/keyspan');
/** The first installation downloads several hundred megabytes. */
export const INSTALL_TIMEOUT_MS = 900_000;

/**
 * A folder in `node_modules` that stays for the next run.
 * @param install fills an empty folder, unless an earlier run has done so
 */
export function installOnce(name: string, install: (folder: string) => void): string {
  const place = join(CACHE, name);
  if (existsSync(place)) return place;
  mkdirSync(CACHE, { recursive: true });
  // install into a temporary folder, because several tests may need the same version concurrently
  const unfinished = mkdtempSync(`${place}-`);
  try {
    install(unfinished);
    try {
      renameSync(unfinished, place);
    } catch (error) {
      // another test file may have finished first
      if (!existsSync(place)) throw error;
    }
    return place;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}

/**
 * The arguments of micromamba that install packages of conda-forge. Python compiles the few modules
 * that a test imports, which takes far less time than compiling all of them here.
 */
export const condaArguments = (folder: string, packages: readonly string[]): string[] =>
  ['create', '-y', '-q', '--no-pyc', '-p', folder, '-c', 'conda-forge'].concat(packages);

/**
 * The prefix of an environment with these packages of conda-forge. All checkouts on a machine
 * share micromamba's package cache, so each package is downloaded once.
 */
export const condaPackages = (...packages: readonly string[]): string =>
  installOnce(packages.join('+').replaceAll('=', '-'), (folder) => {
    const options = { encoding: 'utf8', timeout: INSTALL_TIMEOUT_MS } as const;
    const { status, stderr, error } = spawnSync(
      micromamba(),
      condaArguments(folder, packages),
      options,
    );
    if (status === 0) return;
    const cause = error?.message ?? stderr;
    throw new Error(`micromamba could not install ${packages.join(', ')}: ${cause}`);
  });

export function micromamba(): string {
  if (spawnSync('micromamba', ['--version']).status === 0) return 'micromamba';
  return join(installOnce('micromamba', downloadMicromamba), 'micromamba');
}

/** micromamba's own builds, with their checksums. */
const RELEASE = 'https://github.com/mamba-org/micromamba-releases/releases/latest/download';
const PLATFORMS: Readonly<Record<string, string>> = {
  'linux-x64': 'linux-64',
  'linux-arm64': 'linux-aarch64',
  'darwin-x64': 'osx-64',
  'darwin-arm64': 'osx-arm64',
};
export const MICROMAMBA_FILE = `micromamba-${PLATFORMS[`${process.platform}-${process.arch}`]}`;
const DOWNLOAD = `
  set -euo pipefail
  cd "$1"
  curl -fsSL --connect-timeout 20 --max-time 300 -o micromamba "$2" -o checksum "$2.sha256"
  printf '%s  micromamba\\n' "$(cut -c 1-64 checksum)" | sha256sum -c --quiet
  chmod +x micromamba`;

export function downloadMicromamba(folder: string, release = RELEASE): void {
  const url = `${release}/${MICROMAMBA_FILE}`;
  const args = ['-c', DOWNLOAD, 'download', folder, url];
  const { status, stderr } = spawnSync('bash', args, { encoding: 'utf8' });
  if (status === 0) return;
  throw new Error(
    'These tests need programs from conda-forge. Install micromamba, put it on the PATH and run ' +
      `them again. It could not be downloaded from ${url}: ${stderr}`,
  );
}
