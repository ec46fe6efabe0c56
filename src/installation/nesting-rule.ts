// Which installation a script gets inside a command that judges it. Pure. It follows the tables in
// docs/guides/nested-runs.md.
import type { SettingName } from '../settings/settings.js';

/** `separate` is for everything that starts empty, such as `startKeyspan` and an inner check. */
export type InnerKind = 'run' | 'kit' | 'separate';

/** Something that a script can ask for: a setting, or the folder of `--home`. */
export type Requirement = SettingName | 'home';

/**
 * - `outer`: the outer installation itself
 * - `copy`: a copy of the outer installation, with its keys and credentials
 * - `seeded`: a new installation with the outer settings, seed, tokens and role
 * - `empty`: a new installation, as without the outer command
 */
type Choice = 'outer' | 'copy' | 'seeded' | 'empty';

export interface RunSituation {
  readonly kind: InnerKind;
  /** what the script asks for by a flag, a variable or a file, and the outer installation lacks */
  readonly unmet: readonly Requirement[];
  /** whether the script's options or project differ from the outer command's */
  readonly isOtherProject: boolean;
  readonly hasRole: boolean;
  /** whether the outer installation can be copied */
  readonly isCopyable: boolean;
  readonly hasFixedPort: boolean;
  /** whether `up` has already taken the outer installation's place */
  readonly isReplaced: boolean;
}

/** An existing home cannot change these, so neither can a copy. */
const FIXED: readonly Requirement[] = ['region', 'account', 'fips', 'ownCluster', 'home'];

/** Decides for an inner run, a kit or `startKeyspan`. */
export function chooseForRun(situation: RunSituation): Choice {
  if (startsEmpty(situation)) return 'empty';
  if (joinsOuter(situation)) return 'outer';
  return canCopy(situation) ? 'copy' : 'seeded';
}

function startsEmpty({ kind, hasRole, isOtherProject }: RunSituation): boolean {
  // an empty installation would lack the role
  if (hasRole) return false;
  if (kind === 'run') return isOtherProject;
  return kind === 'separate';
}

function joinsOuter({ kind, unmet, isReplaced, hasFixedPort, isCopyable }: RunSituation): boolean {
  if (unmet.length > 0 || isReplaced) return false;
  if (kind === 'kit') return true;
  // clients may rely on a fixed port, which a copy cannot have
  return hasFixedPort || !isCopyable;
}

function canCopy({ isCopyable, unmet }: Pick<RunSituation, 'isCopyable' | 'unmet'>): boolean {
  return isCopyable && !unmet.some((name) => FIXED.includes(name));
}

export interface UpSituation extends Pick<RunSituation, 'unmet' | 'isReplaced'> {
  /** what the script's earlier `up` and `down` have done with the outer installation */
  readonly state: 'unused' | 'used' | 'deleted';
  /** whether another installation may take the outer installation's place */
  readonly isReplaceable: boolean;
}

/** Decides for `keyspan up` on the outer command's home. */
export function chooseForUp(situation: UpSituation): Exclude<Choice, 'empty'> {
  const { unmet, state, isReplaced, isReplaceable } = situation;
  if (isReplaced) return 'seeded';
  if (!isReplaceable) return 'outer';
  if (state === 'deleted') return 'seeded';
  if (unmet.length === 0) return 'outer';
  // a new installation would lack the keys that an earlier `up` has left
  return state === 'unused' ? 'seeded' : 'outer';
}
