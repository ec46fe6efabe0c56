// Keeps a daemon and its HSMs from changing a home that is no longer theirs (src/home/DESIGN.md).
// Other processes set no guard, so all checks pass there.
import { KeyspanError, type ErrorCode } from '../errors.js';
import { toUnavailableDetail, UNAVAILABLE_MESSAGES } from '../errors/unavailable.js';

/** A home counts as `replaced`, and not as `renamed`, once another one is at its path. */
export type HomeChange = 'deleted' | 'replaced' | 'renamed';

let findChange = (): HomeChange | undefined => undefined;

export function guardHome(find: () => HomeChange | undefined): void {
  findChange = find;
}

export const findHomeChange = (): HomeChange | undefined => findChange();

/** Whether the home's paths still lead to this process's files. */
export const isHomeInPlace = (): boolean => findChange() === undefined;

/** Whether this process's open files have left the home. Those of a renamed home moved with it. */
export const isHomeLost = (): boolean => isLoss(findChange());

export const isLoss = (change: HomeChange | undefined): boolean =>
  change === 'deleted' || change === 'replaced';

/**
 * Call this before you create, rename or remove a file under the home's path.
 * @throws KeyspanError with this code
 */
export function requireHomeInPlace(code: ErrorCode = 'StoreFailed'): void {
  if (!isHomeInPlace()) throw homeChanged(code);
}

/**
 * Call this before you write to a file of the home that is already open.
 * @throws KeyspanError StoreFailed
 */
export function requireHomeNotLost(): void {
  if (isHomeLost()) throw homeChanged('StoreFailed');
}

export function homeChanged(code: ErrorCode): KeyspanError {
  const detail = toUnavailableDetail('home-changed');
  return new KeyspanError(code, UNAVAILABLE_MESSAGES['home-changed'], { detail });
}
