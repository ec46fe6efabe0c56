// Keyspan's PKCS #11 module, which is compiled on the machine where it is installed.
import { accessSync, constants } from 'node:fs';
import { join, resolve } from 'node:path';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { readVersion } from '../../core/package-file.js';
import { readVariable, type Environment } from '../../core/system/environment.js';
import { homeDirectory, type Home } from '../../core/system/home.js';
import {
  compileModule,
  compileSoftHsmModule,
  findModule,
  moduleFolder,
  SOFTHSM_MODULE_NAME,
} from '../../pkcs11/module/compile.js';
import { compileAuditLibrary, findAuditLibrary } from '../../pkcs11/module/redirect-libraries.js';
import { clientModule, findClientModule } from './module.js';

/** The module that applications should load. */
export interface ApplicationModule {
  readonly path: string;
  /** why p11-kit's client is used as a fallback although it was not requested */
  readonly reason?: string;
}

/**
 * Returns Keyspan's module, compiling it now if that did not happen on installation. Returns
 * p11-kit's client instead if there is no compiler or `stock` is set.
 * @throws KeyspanError KeyspanConfig if neither is available
 */
export async function applicationModule(
  options: { readonly stock?: boolean | undefined } = {},
  among: readonly string[] = folders(),
): Promise<ApplicationModule> {
  if (options.stock) return { path: clientModule() };
  try {
    return { path: findModule(among) ?? (await compileModule(writable(among))) };
  } catch (error) {
    const path = findClientModule();
    if (path === undefined || !isKeyspanError(error)) throw error;
    return { path, reason: `${error.message} Applications use ${path} instead.` };
  }
}

/**
 * Returns the build of the module that is loaded in SoftHSM2's place, compiling it if necessary.
 * @throws KeyspanError KeyspanConfig without a C compiler
 */
export const softHsmModule = async (among: readonly string[] = folders()): Promise<string> =>
  findModule(among, SOFTHSM_MODULE_NAME) ?? (await compileSoftHsmModule(writable(among)));

/** Like `softHsmModule`, for the library that LD_AUDIT names. */
export const auditLibrary = async (among: readonly string[] = folders()): Promise<string> =>
  findAuditLibrary(among) ?? (await compileAuditLibrary(writable(among)));

/** Whether Keyspan's module finds this installation without a variable that names its socket. */
export function isFoundWithoutSocket({ root }: Home, env: Environment = {}): boolean {
  const named = readVariable('KEYSPAN_HOME', env);
  return root === (named === undefined ? join(homeDirectory() ?? '/', '.keyspan') : resolve(named));
}

/**
 * Where the module may be: the package's folder, or a per-user folder for when another user
 * installed the package.
 */
function folders(): string[] {
  const home = homeDirectory();
  const data = readVariable('XDG_DATA_HOME') ?? (home && join(home, '.local/share'));
  return [moduleFolder(), ...(data ? [join(data, 'keyspan', readVersion())] : [])];
}

function writable([own = '', users]: readonly string[]): string {
  try {
    accessSync(own, constants.W_OK);
    return own;
  } catch (cause) {
    if (users !== undefined) return users;
    throw new KeyspanError('KeyspanConfig', `The module cannot be written to ${own}.`, { cause });
  }
}
