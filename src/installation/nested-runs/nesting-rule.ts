// Which installation a script gets inside a command that judges it. Pure. It follows the tables in
// docs/reference/verdicts.md#nested-installations.
import type { UpState } from '../../home/run-state/run-folder.js';
import type { SettingName } from '../../settings/settings.js';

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

/** A restart cannot change these, so neither can a copy. */
const FIXED: readonly Requirement[] = [
  'region',
  'account',
  'fips',
  'ownCluster',
  'store',
  'join',
  'home',
];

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

export interface UpSituation extends Pick<RunSituation, 'unmet' | 'isCopyable' | 'isReplaced'> {
  readonly state: UpState;
  /** whether another installation may take the outer installation's place */
  readonly isReplaceable: boolean;
  /** whether a kit or an inner run has used the outer installation as its own */
  readonly wasJoined: boolean;
}

/** Decides for `keyspan up` on the outer command's home. */
export function chooseForUp(situation: UpSituation): Exclude<Choice, 'empty'> {
  const { unmet, state, isReplaced, isReplaceable, wasJoined } = situation;
  // the replacement keeps its home, and does not get the outer seed a second time
  if (isReplaced) return 'seeded';
  if (!isReplaceable) return 'outer';
  if (state === 'deleted') return 'seeded';
  if (unmet.length === 0 || isUp(state)) return 'outer';
  // a new installation would lack the keys that the earlier `up` has left
  if (state === 'stopped') return canCopy(situation) ? 'copy' : 'outer';
  // a copy would have a kit's keys, which the script does not expect in its own home
  if (wasJoined) return 'seeded';
  return canCopy(situation) ? 'copy' : 'seeded';
}

export const isUp = (state: UpState): boolean => state === 'detached' || state === 'foreground';
