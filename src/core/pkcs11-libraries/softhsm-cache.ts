import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../fallback.js';
import { packageFile } from '../package-file.js';
import { isArchive } from '../processes/distribution.js';
import { cacheDirectory } from '../home-paths.js';

/**
 * A copy of SoftHSM2 that is not installed: the archive's, or the one that `keyspan doctor --fix`
 * unpacks for a user who cannot install it.
 */
export interface SoftHsmCache {
  readonly folder: string;
  /** the packages' files, laid out as they would be under `/` */
  readonly root: string;
  readonly library: string;
  /** for LD_LIBRARY_PATH: the libraries that SoftHSM2 needs and the system lacks */
  readonly dependencies: string;
  /** for PATH: holds `softhsm2-util` */
  readonly programs: string;
}

export const nameCacheFiles = (folder: string): SoftHsmCache => ({
  folder,
  root: join(folder, 'root'),
  library: join(folder, 'root/usr/lib/softhsm/libsofthsm2.so'),
  dependencies: join(folder, 'lib'),
  programs: join(folder, 'bin'),
});

/** Where the copy is or would be. Outside the archive, a user without a home directory has none. */
export function locateSoftHsmCache(): SoftHsmCache | undefined {
  if (isArchive()) return nameCacheFiles(packageFile('runtime/softhsm2'));
  const caches = cacheDirectory();
  return caches ? nameCacheFiles(join(caches, 'keyspan', `softhsm2-${nameSystem()}`)) : undefined;
}

/** Containers and machines can share a home directory, but not each other's binaries. */
function nameSystem(): string {
  const release = tryOr(() => readFileSync('/etc/os-release', 'utf8'), '');
  const [, id] = /^ID="?([\w.-]+)/m.exec(release) ?? [];
  const [, codename] = /^VERSION_CODENAME="?([\w.-]+)/m.exec(release) ?? [];
  return [id, codename, process.arch].filter(Boolean).join('-');
}
