import { existsSync, readFileSync } from 'node:fs';
import { packageFile } from '../package-file.js';
import { readVariable } from './environment.js';
import { KeyspanError } from '../errors.js';
import { installCommand, type PackageManager } from './package-manager.js';
import { locateSoftHsm } from './softhsm-library.js';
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
 * Finds the module's library: KEYSPAN_HSM_MODULE if it is set, and otherwise the first of the
 * profile's paths that exists. After `keyspan softhsm install`, that is the moved file.
 * @throws KeyspanError KeyspanConfig with the command that installs it
 */
export function findModuleLibrary(file: ModuleProfileFile = readModuleProfile()): string {
  const path = findLibraryPath(file);
  const { isInstalled, real } = locateSoftHsm(path);
  if (!isInstalled) return path;
  if (existsSync(real)) return real;
  throw notInstalled(file);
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
  const found = (file.libraries[process.platform] ?? []).find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw notInstalled(file);
}

const notInstalled = ({ title, packages }: ModuleProfileFile): KeyspanError =>
  new KeyspanError('KeyspanConfig', `${title} is not installed. ${installCommand(packages)}`);
