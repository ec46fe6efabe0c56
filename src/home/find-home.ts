import { findOriginalHome, resolveRoot, type Home } from '../core/home-paths.js';
import { findReplacementRoot } from '../run-state/run-folder.js';

/**
 * Finds the home that a command or a library works on. Inside a check, a script's `keyspan up` may
 * have put another home in the place of the one that the option or KEYSPAN_HOME names.
 * @throws the same errors as `resolveRoot`
 */
export function findHome(option?: string): Home {
  const root = resolveRoot(option);
  return findOriginalHome(findReplacementRoot(root) ?? root);
}
