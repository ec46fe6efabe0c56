import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { condaArguments, installOnce } from './installed-programs.js';
import { maySkipDownloads } from './registry.js';

/** The site with the official Node.js builds and their checksums. */
const SITE = 'https://nodejs.org/dist';
const DOWNLOAD = `
  set -euo pipefail
  cd "$1"
  curl -fsSLO "$2/SHASUMS256.txt"
  sum=$(grep -E " node-v[0-9.]+-$3\\.tar\\.gz$" SHASUMS256.txt)
  curl -fsSLO "$2/\${sum##* }"
  printf '%s\\n' "$sum" | sha256sum -c --quiet
  tar -xzf "\${sum##* }" --strip-components 1`;
/** curl's exit codes for a host that cannot be resolved or reached */
const UNREACHABLE: readonly (number | null)[] = [5, 6, 7, 28];

class SiteUnreachable extends Error {}

/**
 * Returns the path of another Node.js version, which is cached in `node_modules` for the next run.
 * It comes from conda-forge if micromamba is installed, otherwise from nodejs.org.
 * @returns undefined if nodejs.org cannot be reached, except in CI
 */
export function otherNode(major: number, site = SITE): string | undefined {
  const install = (folder: string): void => {
    const conda = condaArguments(folder, [`nodejs=${major}`]);
    const made = spawnSync('micromamba', conda, { encoding: 'utf8' });
    if (made.status === 0) return;
    const from = [`${site}/latest-v${major}.x`, `${process.platform}-${process.arch}`];
    const args = ['-c', DOWNLOAD, 'download', folder, ...from];
    const { status, stderr } = spawnSync('bash', args, { encoding: 'utf8' });
    if (UNREACHABLE.includes(status) && maySkipDownloads()) throw new SiteUnreachable();
    if (status !== 0) throw new Error(`${made.stderr ?? ''}${stderr}`);
  };
  try {
    return join(installOnce(`node-${major}`, install), 'bin', 'node');
  } catch (error) {
    if (error instanceof SiteUnreachable) return undefined;
    throw error;
  }
}
