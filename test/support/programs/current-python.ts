import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { condaPackages, INSTALL_TIMEOUT_MS, installOnce } from './installed-programs.js';

/** Raise these before each release. `pip index versions NAME` prints the newest version. */
const PACKAGES = [
  'botocore==1.45.8',
  'cryptography==51.0.1',
  'python-pkcs11==0.10.1',
  'websockets==17.4',
];

/**
 * The path of a Python with current clients from PyPI, for slow tests. A distribution's packages
 * are years older: they lack AWS's new values, and accept keys that current parsers refuse.
 */
export const currentPython = (): string => pythonWith(PACKAGES);

/** The path of a Python that has these packages from PyPI, each given as `name==version`. */
export function pythonWith(packages: readonly string[]): string {
  const prefix = installOnce(packages.join('+').replaceAll('==', '-'), (folder) => {
    execFileSync(join(condaPackages('python=3.12'), 'bin/python'), ['-m', 'venv', folder]);
    const install = ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...packages];
    execFileSync(join(folder, 'bin/python'), install, { timeout: INSTALL_TIMEOUT_MS });
  });
  return join(prefix, 'bin/python');
}
