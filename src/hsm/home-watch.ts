import { existsSync } from 'node:fs';
import { isKeyspanError, type ErrorCode } from '../core/errors.js';
import { HeldFile } from '../core/files/held-file.js';
import { guardHome, homeChanged, isHomeInPlace } from '../core/files/home-guard.js';
import type { Launch } from '../protocol/hsm-launch.js';

let hasTokenFailed = false;

/** Keeps this HSM from writing into a home that is no longer its own (src/home/DESIGN.md). */
export function watchHome({ witness, directory }: Launch): void {
  if (witness === undefined) return;
  const held = HeldFile.open(witness);
  guardHome(() => {
    const presence = held?.compare(witness);
    if (presence === 'other') return 'replaced';
    // the home has its name back, but SoftHSM has dropped its objects; the daemon restarts this HSM
    if (presence === 'same' && hasTokenFailed) process.exit(1);
    if (presence !== 'missing') return undefined;
    // only the daemon can tell whether a home that is gone as a whole has another name
    return existsSync(directory) ? 'deleted' : 'renamed';
  });
}

/** For a home that the daemon has found replaced. */
export const giveUpHome = (): void => guardHome(() => 'replaced');

const TOKEN_FAILURES: readonly ErrorCode[] = ['HsmDeviceError', 'HsmKeyNotFound', 'HsmKeyUnproven'];

/** SoftHSM loses its objects when their files leave their path. That is no sign of a lost key. */
export function blameChangedHome(error: unknown): unknown {
  const isTokenFailure = isKeyspanError(error) && TOKEN_FAILURES.includes(error.code);
  if (!isTokenFailure || isHomeInPlace()) return error;
  hasTokenFailed = true;
  return homeChanged('HsmDeviceError');
}
