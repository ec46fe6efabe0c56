import { accessSync, constants } from 'node:fs';
import { join, resolve } from 'node:path';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { readVersion } from '../../core/package-file.js';
import { readVariable, type Environment } from '../../core/system/environment.js';
import { homeDirectory, type Home } from '../../core/system/home.js';
import { compileModule, findModule, moduleFolder } from '../../pkcs11-module/compile.js';
import { clientModule, findClientModule } from './module.js';

/** Keyspan's own PKCS #11 module, which is compiled where it is installed. */

/** What applications load. */
export interface ApplicationModule {
  readonly path: string;
  /** why it is p11-kit's client, although nobody asked for that */
  readonly reason?: string;
}

/**
 * The own module, compiled now if the installation did not do it; without a compiler, or with
 * `stock`, p11-kit's client.
 * @throws KeyspanError KeyspanConfig when there is neither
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

/** Whether the own module finds an installation where no variable names its socket. */
export function isFoundWithoutSocket({ root }: Home, env: Environment = {}): boolean {
  const named = readVariable('KEYSPAN_HOME', env);
  return root === (named === undefined ? join(homeDirectory() ?? '/', '.keyspan') : resolve(named));
}

/** The package's folder, and one of the user's own for packages that another user installed. */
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
