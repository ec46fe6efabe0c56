// Which installation a script gets inside a command that judges it. Pure. It follows the table in
// docs/guides/nested-runs.md.
import type { SettingName } from '../settings/settings.js';

/** `separate` is for all that starts empty, such as `startKeyspan` and an inner check. */
export type InnerKind = 'run' | 'kit' | 'separate';

export interface Situation {
  readonly kind: InnerKind | 'up';
  /** what it asks for by a flag, a variable or a file, and the outer installation lacks */
  readonly unmet: readonly (SettingName | 'home')[];
  /** whether its options or its project differ from those of the outer command */
  readonly isOtherProject?: boolean;
  readonly hasRole?: boolean;
  /** whether the outer installation can be copied, or for `up`, replaced */
  readonly isMovable: boolean;
  readonly hasFixedPort?: boolean;
  /** whether `up` has already taken the outer installation's place */
  readonly isReplaced: boolean;
}

/**
 * - `outer`: the outer installation itself
 * - `copy`: a copy of it, with its keys
 * - `seeded`: a new one with the outer settings, seed, tokens and role
 * - `empty`: a new one, as without the outer command
 */
export type Choice = 'outer' | 'copy' | 'seeded' | 'empty';

/** An existing home cannot change these. */
const FIXED: Situation['unmet'] = ['region', 'account', 'fips', 'ownCluster', 'home'];

export function chooseInstallation(situation: Situation): Choice {
  const { kind, unmet, isOtherProject, hasRole, isMovable, hasFixedPort, isReplaced } = situation;
  const fits = unmet.length === 0 && !isReplaced;
  if (kind === 'up') return fits || !(isMovable || isReplaced) ? 'outer' : 'seeded';
  if (!hasRole && (kind === 'separate' || (kind === 'run' && isOtherProject))) return 'empty';
  if (fits && (kind === 'kit' || hasFixedPort || !isMovable)) return 'outer';
  return isMovable && !unmet.some((name) => FIXED.includes(name)) ? 'copy' : 'seeded';
}
