import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaPackages, INSTALL_TIMEOUT_MS, installOnce } from './installed-programs.js';
import { listMachineFolders } from './machine-path.js';

/** As in kits/python/pyproject.toml. */
const VERSION = '3.15';

/** Raise these before each release. `pip index versions NAME` prints the newest version. */
const PACKAGES = [
  'botocore==1.45.16',
  'cryptography==51.0.1',
  'python-pkcs11==0.10.1',
  'websockets==17.4',
];

/**
 * The path of a Python with current clients from PyPI, for slow tests. A distribution's packages
 * are years older: they lack AWS's new values, and accept keys that current parsers refuse.
 */
export const currentPython = (): string => pythonWith(PACKAGES);

/** The path of a Python without packages: the machine's own, or else conda-forge's. */
export const pythonProgram = (): string =>
  listMachineFolders()
    .map((folder) => join(folder, `python${VERSION}`))
    .find((path) => existsSync(path)) ?? join(condaPackages(`python=${VERSION}`), 'bin/python');

/**
 * A virtual environment that has these packages from PyPI, each given as `name==version`. All tests
 * share it, and its scripts do not work: use `python -m`.
 */
export function pypiPackages(packages: readonly string[]): string {
  const name = [`python==${VERSION}`, ...packages].join('+').replaceAll('==', '-');
  return installOnce(name, (folder) => {
    execFileSync(pythonProgram(), ['-m', 'venv', folder]);
    // a test imports only a few of the modules
    const options = ['--quiet', '--disable-pip-version-check', '--no-compile'];
    const install = ['-m', 'pip', 'install', ...options, ...packages];
    execFileSync(join(folder, 'bin/python'), install, { timeout: INSTALL_TIMEOUT_MS });
  });
}

/** The path of a Python that has these packages from PyPI. */
export const pythonWith = (packages: readonly string[]): string =>
  join(pypiPackages(packages), 'bin/python');

/** Creates a test's own virtual environment, which also sees the packages of `shared`. */
export function extendEnvironment(shared: string, folder: string): void {
  execFileSync(pythonProgram(), ['-m', 'venv', '--without-pip', folder]);
  const packages = `lib/python${VERSION}/site-packages`;
  writeFileSync(join(folder, packages, 'shared.pth'), join(shared, packages));
}
