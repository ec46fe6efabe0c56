import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readVariable } from '../../core/processes/environment.js';
import { findUsualLibrary, readModuleProfile } from '../../core/pkcs11-libraries/module-profile.js';
import {
  findPackageManager,
  installCommand,
  listInstallSteps,
  needsSudo,
  type PackageManager,
} from '../../core/packaging/package-manager.js';
import { locateSoftHsmCache } from '../../core/pkcs11-libraries/softhsm-cache.js';
import { line } from '../../core/text/printable-text.js';
import { note } from '../../terminal/output.js';
import { trySetupCommand } from './setup-command.js';
import { unpackSoftHsm } from './unpack-softhsm.js';

/**
 * Installs SoftHSM2 if it is missing and the user has chosen no other library. Where this user may
 * not install packages, it is unpacked into the user's cache.
 * @throws KeyspanError KeyspanConfig if neither is possible
 */
export async function provideSoftHsm(): Promise<void> {
  const profile = readModuleProfile('softhsm2');
  if (readVariable('KEYSPAN_HSM_MODULE') !== undefined || findUsualLibrary(profile)) return;
  const manager = findPackageManager();
  if (manager) await install(manager, profile.packages[manager]);
  if (findUsualLibrary(profile)) return;
  if (manager !== 'apt-get') {
    const advice = installCommand(profile.packages);
    throw new KeyspanError('KeyspanConfig', `Keyspan cannot install SoftHSM2 here. ${advice}`);
  }
  const cache = locateSoftHsmCache();
  if (!cache) {
    throw new KeyspanError('KeyspanConfig', 'This user has no home directory: set XDG_CACHE_HOME.');
  }
  note(line`Downloading SoftHSM2 with apt, and unpacking it into ${cache.folder}`);
  unpackSoftHsm(cache);
}

/** Does nothing if it would need a password. */
async function install(manager: PackageManager, name: string): Promise<void> {
  const sudo = needsSudo(manager) ? ['sudo', '-n'] : [];
  if (sudo.length > 0 && trySetupCommand([...sudo, 'true']) !== undefined) return;
  note(`Installing SoftHSM2 with ${manager}`);
  const prefix = [...sudo, 'env', 'DEBIAN_FRONTEND=noninteractive', 'LC_ALL=C'];
  for (const step of listInstallSteps(manager, name)) {
    // after a failed update, the lists may still be good enough
    const failure = await tryWhenUnlocked([...prefix, ...step]);
    if (failure !== undefined) note(line`Warning: ${failure}`);
    if (isAptLocked(failure)) return;
  }
}

/** apt has one exit code for all errors, so only its output shows that it is locked. */
const isAptLocked = (output = ''): boolean => output.includes('E: Could not get lock');

/** Like `trySetupCommand`, but repeats the command while another program holds a lock of apt. */
async function tryWhenUnlocked(words: readonly string[]): Promise<string | undefined> {
  const deadline = deadlineIn(LIMITS.apt_lock_timeout_ms);
  let failure = trySetupCommand(words);
  if (isAptLocked(failure)) {
    const minutes = LIMITS.apt_lock_timeout_ms / 60_000;
    note(`Another program is using apt; waiting for up to ${minutes} minutes`);
  }
  while (isAptLocked(failure) && !hasPassed(deadline)) {
    await pause(LIMITS.apt_lock_retry_ms);
    failure = trySetupCommand(words);
  }
  return failure;
}
