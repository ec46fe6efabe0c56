// The defaults that differ for the installation of a check, and for each that its script starts.
import { isInsideCheck, listOuterCommands } from '../home/run-state/run-folder.js';
import type { Sources } from '../settings/read-settings.js';
import type { Settings } from '../settings/settings.js';

/** The options by which a check starts its own daemon. The others find the check around them. */
export const CHECK_OPTIONS = ['checked', 'waits-by-default'] as const;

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
    enforce: settings.enforce ?? chooseEnforcement(settings, 'checked' in options),
    requireWaits: requireWaitsGiven
      ? settings.requireWaits
      : chooseWaits(settings, 'waits-by-default' in options),
    requireWaitsGiven,
  };
}

/**
 * A check accepts every violation, so that one run finds them all. So does a stand-in, like the
 * emulator that it replaces.
 */
function chooseEnforcement({ standIn }: Settings, isChecked: boolean): false | undefined {
  return isChecked || isInsideCheck() || standIn !== undefined ? false : undefined;
}

function chooseWaits({ timeScale, store }: Settings, isAsked: boolean): boolean {
  // a time scale also makes steps slow, and machines that share a store must have the same value
  if (timeScale > 0 || store !== undefined) return false;
  return isAsked || listOuterCommands().some(({ plan }) => plan.requiresWaits);
}
