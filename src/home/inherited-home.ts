import { existsSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { Home } from '../core/home-paths.js';
import { readVariable, type Environment } from '../core/processes/environment.js';
import { namesAnotherHome } from './home-processes.js';

/**
 * Finds the home whose client variables the environment has, if that is not this home. It goes by
 * KEYSPAN_CA, because users change KEYSPAN_HOME by hand. The other home may have been deleted.
 */
export function findInheritedHome(home: Home, env: Environment = process.env): string | undefined {
  const folder = dirname(readVariable('KEYSPAN_CA', env) ?? '');
  if (basename(folder) !== basename(home.public)) return undefined;
  const root = dirname(folder);
  return namesAnotherHome(home, root) || !existsSync(root) ? root : undefined;
}
