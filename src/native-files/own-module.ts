// Keyspan's PKCS #11 module, and the fallback for machines on which it is not available.
import { resolve } from 'node:path';
import { isKeyspanError } from '../core/errors.js';
import { provideArtifact } from './lookup.js';
import { readVariable, type Environment } from '../core/processes/environment.js';
import { expandTilde, type Home } from '../core/home-paths.js';
import { clientModule, findClientModule } from './client-module.js';

/** The module that applications should load. */
export interface ApplicationModule {
  readonly path: string;
  /** why p11-kit's client is used as a fallback although it was not requested */
  readonly reason?: string;
}

/**
 * Returns Keyspan's module, compiling it if the package has none that fits. Returns p11-kit's
 * client instead if that fails or `stock` is set.
 * @throws KeyspanError KeyspanConfig if neither is available
 */
export async function applicationModule(
  options: { readonly stock?: boolean | undefined } = {},
  roots?: string[],
): Promise<ApplicationModule> {
  if (options.stock) return { path: clientModule() };
  try {
    return { path: await provideArtifact('module', roots) };
  } catch (error) {
    const path = findClientModule();
    if (path === undefined || !isKeyspanError(error)) throw error;
    return { path, reason: `${error.message} Applications use ${path} instead.` };
  }
}

/** Whether Keyspan's module finds this installation without a variable that names its socket. */
export function isFoundWithoutSocket({ root }: Home, env: Environment = {}): boolean {
  const named = readVariable('KEYSPAN_HOME', env);
  return root === resolve(expandTilde(named ?? '~/.keyspan'));
}
