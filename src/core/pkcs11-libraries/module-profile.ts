import { existsSync, readFileSync } from 'node:fs';
import { errorWithRemedy } from '../errors/remedy.js';
import { packageFile } from '../package-file.js';
import { isArchive } from '../processes/distribution.js';
import { readVariable } from '../processes/environment.js';
import { KeyspanError } from '../errors.js';
import { tryOr } from '../fallback.js';
import { installCommand, type PackageManager } from '../packaging/package-manager.js';
import { locateSoftHsmCache, type SoftHsmCache } from './softhsm-cache.js';
import { locateSoftHsm } from './softhsm-library.js';
import { isTruncated } from '../files/truncated-library.js';
import type { CKR } from '../pkcs11.js';

/** The content of native-config/modules/NAME.json. */
export interface ModuleProfileFile {
  readonly name: string;
  /** the product's name */
  readonly title: string;
  /** paths of the library by platform */
  readonly libraries: Readonly<Record<string, readonly string[]>>;
  readonly packages: Readonly<Record<PackageManager, string>>;
  readonly configuration: {
    readonly variable: string;
    readonly file: string;
    readonly template: string;
  };
  readonly mechanisms: readonly string[];
  readonly quirks: { readonly gcm_authentication_failures: readonly (keyof typeof CKR)[] };
}

const DEFAULT_MODULE = 'softhsm2';
const LIBRARY_VARIABLE = 'KEYSPAN_HSM_MODULE';

/** The path of a profile written by `keyspan pkcs11 probe`, if KEYSPAN_HSM_MODULE names one. */
const ownProfile = (): string | undefined => {
  const given = readVariable(LIBRARY_VARIABLE);
  return given?.endsWith('.json') ? given : undefined;
};

/**
 * Reads a profile from native-config/modules. Without a name, reads the profile that HSMs use.
 * @throws KeyspanError KeyspanConfig if there is no such profile
 */
export function readModuleProfile(name?: string): ModuleProfileFile {
  const own = name === undefined ? ownProfile() : undefined;
  if (own !== undefined) return readOwnProfile(own);
  return readPackagedProfile(name ?? DEFAULT_MODULE);
}

function readOwnProfile(path: string): ModuleProfileFile {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as ModuleProfileFile;
  } catch (cause) {
    const message = `${LIBRARY_VARIABLE} is not a profile from keyspan pkcs11 probe: ${path}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

function readPackagedProfile(name: string): ModuleProfileFile {
  const path = packageFile(`native-config/modules/${name}.json`);
  try {
    if (!/^[a-z0-9-]+$/.test(name)) throw new Error('not a module name');
    return JSON.parse(readFileSync(path, 'utf8')) as ModuleProfileFile;
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', `there is no profile for a PKCS#11 module "${name}"`, {
      cause,
    });
  }
}

/**
 * Finds the module's library: KEYSPAN_HSM_MODULE if it is set, and otherwise the usual one. After
 * `keyspan softhsm install`, that is the moved file.
 * @throws KeyspanError KeyspanConfig with the command that installs it
 */
export function findModuleLibrary(file: ModuleProfileFile = readModuleProfile()): string {
  const path = findLibraryPath(file);
  const { isInstalled, real } = locateSoftHsm(path);
  if (isInstalled && !existsSync(real)) throw notInstalled(file);
  const library = isInstalled ? real : path;
  if (!tryOr(() => isTruncated(library), false)) return library;
  const advice = isArchive() ? 'Unpack the archive again.' : `Install ${file.title} again.`;
  throw new KeyspanError('KeyspanConfig', `${library} is truncated. ${advice}`);
}

/**
 * Like `findModuleLibrary`, but returns the path that programs load.
 * @throws KeyspanError KeyspanConfig
 */
export function findLibraryPath(file: ModuleProfileFile): string {
  const override = ownProfile() === undefined ? readVariable(LIBRARY_VARIABLE) : undefined;
  if (override !== undefined) {
    if (existsSync(override)) return override;
    throw new KeyspanError(
      'KeyspanConfig',
      `${LIBRARY_VARIABLE} points to a file that does not exist: ${override}`,
    );
  }
  const found = findUsualLibrary(file);
  if (found !== undefined) return found;
  if (ownProfile() !== undefined) throw notInstalled(file);
  if (isArchive()) {
    const message = `The archive is damaged: its ${file.title} is missing. Unpack it again.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  const problem = `${file.title} is not installed.`;
  throw errorWithRemedy('KeyspanConfig', { problem, remedy: 'Run: keyspan doctor --fix' });
}

/** The first of the profile's paths that exists. SoftHSM2 may also be an uninstalled copy. */
export function findUsualLibrary({ name, libraries }: ModuleProfileFile): string | undefined {
  const installed = libraries[process.platform]?.find((path) => existsSync(path));
  if (installed !== undefined || name !== DEFAULT_MODULE) return installed;
  const cached = locateSoftHsmCache()?.library;
  return cached !== undefined && existsSync(cached) ? cached : undefined;
}

/** The archive's or the user's copy of SoftHSM2, if the HSMs use it. */
export function findCacheInUse(): SoftHsmCache | undefined {
  const cache = locateSoftHsmCache();
  if (!cache || !existsSync(cache.library)) return undefined;
  const library = tryOr(() => findLibraryPath(readModuleProfile()), undefined);
  return library === cache.library ? cache : undefined;
}

const notInstalled = ({ title, packages }: ModuleProfileFile): KeyspanError =>
  new KeyspanError('KeyspanConfig', `${title} is not installed. ${installCommand(packages)}`);
