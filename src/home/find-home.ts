import { layOut, newHome, resolveRoot, type Home } from '../core/home-paths.js';
import { findReplacementRoot } from './run-state/run-folder.js';
import { findRecordedRuntime } from './home-processes.js';

/**
 * Finds the home that a command or a library works on. Inside a check, a script's `keyspan up` may
 * have put another home in the place of the one that the option or KEYSPAN_HOME names.
 * @throws the same errors as `resolveRoot`
 */
export function findHome(option?: string): Home {
  const root = resolveRoot(option);
  return findOriginalHome(findReplacementRoot(root) ?? root);
}

/**
 * Finds the paths of a home. It uses the socket paths that the running daemon recorded, because
 * this shell may have different variables or a different path to the home.
 */
export function findOriginalHome(root: string): Home {
  const home = newHome(root);
  const runtime = findRecordedRuntime(home);
  return runtime === undefined ? home : layOut(home.root, runtime);
}
