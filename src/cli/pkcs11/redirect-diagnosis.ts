import { readFileSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import {
  examineLibrary,
  type WatchedLibrary,
} from '../../core/pkcs11-libraries/watched-library.js';
import { provideWatchingModule } from '../../native-files/redirect-libraries.js';
import { readVariable, type Environment } from '../../core/processes/environment.js';
import type { Home } from '../../core/home-paths.js';
import { softHsmSocket } from '../../core/pkcs11-libraries/softhsm-library.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { fine, wrong, type Finding } from '../finding.js';
import {
  answersForSoftHsm,
  findGivenLibrary,
  hasOwnAuditor,
} from '../../native-files/redirect-variables.js';

/** Checks whether the programs that load SoftHSM2 reach Keyspan, if they are meant to. */
export async function diagnoseRedirect(
  home: Home,
  status: InstallationStatus | undefined,
  env: Environment,
): Promise<Finding[]> {
  // a missing library has a finding of its own
  const files = tryOr(() => examineLibrary(status && findGivenLibrary(status)), undefined);
  const isWanted = status !== undefined && answersForSoftHsm(status);
  if (files?.isInstalled) {
    const what = `Keyspan is installed as ${files.path}`;
    if (await isOutdated(files)) {
      return [wrong(`${what}, but from another version`, 'Run: keyspan softhsm install')];
    }
    return [fine(what, isWanted ? undefined : 'It is SoftHSM2 until you run up --softhsm.')];
  }
  if (!files || !isWanted) return [];
  if (hasOwnAuditor(env) && readVariable('KEYSPAN_SOFTHSM_SOCKET', env) === softHsmSocket(home)) {
    return [fine(`LD_AUDIT leads from ${files.path} to this installation`)];
  }
  const advice = 'eval "$(keyspan env)", or keyspan softhsm install';
  return [wrong(`programs that load ${files.path} do not reach this installation`, advice)];
}

async function isOutdated(library: WatchedLibrary): Promise<boolean> {
  const current = await provideWatchingModule(library).catch(() => undefined);
  if (current === undefined) return false;
  return !tryOr(() => readFileSync(library.module).equals(readFileSync(current)), false);
}
