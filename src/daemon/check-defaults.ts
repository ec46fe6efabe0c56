// The defaults that differ for the installation of a check, and for each that its script starts.
import { listOuterCommands } from '../home/run-state/run-folder.js';
import type { Sources } from '../settings/read-settings.js';
import type { Settings } from '../settings/settings.js';

/** The option by which a check starts its own daemon. The others find the check around them. */
export const WAITS_BY_DEFAULT = 'waits-by-default';

export interface CheckDefaults extends Pick<Settings, 'enforce' | 'requireWaits'> {
  /** false if no flag, variable or file has given `requireWaits` */
  readonly requireWaitsGiven: boolean;
}

export function chooseCheckDefaults(
  settings: Settings,
  sources: Sources,
  options: Readonly<Record<string, unknown>>,
): CheckDefaults {
  const requireWaitsGiven = sources.requireWaits !== 'default';
  return {
    enforce: settings.enforce ?? chooseEnforcement(settings),
    requireWaits: requireWaitsGiven
      ? settings.requireWaits
      : chooseWaits(settings, WAITS_BY_DEFAULT in options),
    requireWaitsGiven,
  };
}

/**
 * A stand-in accepts every violation, like the emulator that it replaces. So does each installation
 * inside `check --no-enforce`, so that one run finds them all.
 */
function chooseEnforcement({ standIn }: Settings): false | undefined {
  const isLenient = standIn !== undefined || listOuterCommands().some(({ plan }) => plan.isLenient);
  return isLenient ? false : undefined;
}

function chooseWaits({ timeScale, store }: Settings, isAsked: boolean): boolean {
  // a time scale also makes steps slow, and machines that share a store must have the same value
  if (timeScale > 0 || store !== undefined) return false;
  return isAsked || listOuterCommands().some(({ plan }) => plan.requiresWaits);
}
