// Gives a run, a kit or `startKeyspan` the installation that nesting-rule.ts chooses.
import { readVariable } from '../../core/processes/environment.js';
import {
  locateReplacement,
  readReplacement,
  noteJoined,
  type OuterCommand,
} from '../../home/run-state/run-folder.js';
import { findHome, findOriginalHome } from '../../home/find-home.js';
import { FLAGS, PORT_FLAGS, type DaemonOptions } from '../../settings/flags.js';
import { findPorts } from '../../settings/last-start.js';
import { note } from '../../terminal/output.js';
import type { EphemeralOptions } from '../ephemeral-installation.js';
import { listUnmetFlags, type RunningInstallation } from '../joining.js';
import {
  chooseForRun,
  type InnerKind,
  type Requirement,
  type RunSituation,
} from './nesting-rule.js';
import { findStatus } from '../operator-client.js';
import { describeOrigin, isCopyable, planInheritance } from './origin.js';
import { examineOuter, inheritFlags, type Outer } from './outer-settings.js';
import { listUnmet, listWanted } from '../wanted-settings.js';
import {
  addProjectSettings,
  addVariables,
  findProjectFile,
  listGivenFlags,
} from '../project-settings.js';
import type { OuterCommands } from './outer-commands.js';

export interface Nesting {
  /** with the project's settings, and the settings inherited from the outer installation */
  readonly options: EphemeralOptions;
  /** the installation to use, if the caller must not start its own */
  readonly joins?: RunningInstallation;
}

interface Inner {
  readonly kind: InnerKind;
  /** the folder of `--home` */
  readonly home?: string | undefined;
}

/** @throws the errors of `addProjectSettings` */
export async function planNesting(
  given: EphemeralOptions,
  outerCommands: OuterCommands,
  { kind, home }: Inner,
): Promise<Nesting> {
  const { recording: commands, project } = outerCommands;
  // a plain run keeps no record, but it has ports too
  const homes = [...commands, ...(outerCommands.home ? [{ home: outerCommands.home }] : [])];
  const found = await findEphemeral(findOuterHome(kind, outerCommands));
  if (!found) {
    const options = await addProjectSettings(given, home);
    return { options: await avoidPorts(options, homes) };
  }
  const outer = await examineOuter(found);
  // the outer installation has that project's settings, or its own flags instead
  const isSameProject = findProjectFile() === project;
  const own = isSameProject ? addVariables(given) : await addProjectSettings(given, home);

  const choice = chooseForRun(await describeSituation(own, outer, outerCommands, { kind, home }));
  if (choice === 'outer') {
    const owners = commands.filter((command) => command.home === outer.home.root);
    for (const { plan } of owners) noteJoined(plan.folder);
    return { options: own, joins: outer };
  }
  if (choice === 'empty') {
    const whole = isSameProject ? await addProjectSettings(given, home) : own;
    return { options: await avoidPorts(whole, homes) };
  }
  const origin = describeOrigin(outer.home, commands, { isCopied: choice === 'copy' });
  const options = await avoidPorts(inheritSettings(own, outer), homes);
  return { options: { ...options, inheritance: planInheritance(origin) } };
}

/** A kit belongs to the installation of its variables, unless `keyspan up` has started it. */
function findOuterHome(
  kind: InnerKind,
  { recording: commands, home }: OuterCommands,
): string | undefined {
  if (commands.length === 0) return undefined;
  if (kind !== 'kit') return home;
  const named = readVariable('KEYSPAN_HOME');
  const replaced = commands.find(({ plan }) => locateReplacement(plan.folder) === named);
  return replaced?.home ?? named;
}

/** Tests must not kill the HSMs or move the clock of an installation that someone keeps. */
export async function findEphemeral(root?: string): Promise<RunningInstallation | undefined> {
  if (root === undefined) return undefined;
  const home = findOriginalHome(root);
  const status = await findStatus(home);
  return status?.ephemeral ? { home, status } : undefined;
}

async function describeSituation(
  own: EphemeralOptions,
  outer: Outer,
  { recording: commands, role, project }: OuterCommands,
  { kind, home }: Inner,
): Promise<RunSituation> {
  const wanted = listWanted({ ...own, ephemeral: true }, own.projectSettings ?? {});
  const unmetSettings = (await listUnmet(wanted, outer)).map(({ name }) => name);
  const unmetOptions = listUnmetOptions(own, outer, home);
  const isOtherProject =
    unmetOptions.length > 0 ||
    hasOtherFlags(own, outer, commands) ||
    hasOtherFile(own, unmetSettings, project);
  return {
    kind,
    unmet: [...unmetSettings, ...unmetOptions],
    isOtherProject,
    hasRole: role !== undefined,
    isCopyable: isCopyable(outer.status),
    hasFixedPort: PORT_FLAGS.some(({ name }) => outer.status.settings?.[name]),
    isReplaced: commands.some(
      ({ plan }) => readReplacement(plan.folder)?.replaces === outer.home.root,
    ),
  };
}

/** Lists what `--token` and `--home` need, which a comparison of settings misses. */
function listUnmetOptions(
  { token = [] }: EphemeralOptions,
  outer: Outer,
  home: string | undefined,
): Requirement[] {
  const { tokens } = outer.status;
  const unmet: Requirement[] = [];
  if (token.length > 0 && !tokens) unmet.push('pkcs11Profile');
  if (home !== undefined && findHome(home).root !== outer.home.root) unmet.push('home');
  return unmet;
}

function hasOtherFlags(
  own: EphemeralOptions,
  outer: Outer,
  commands: readonly OuterCommand[],
): boolean {
  const flags = new Set(listUnmetFlags(outer.status, own));
  // a check judges by FIPS mode, although its cluster is not in that mode
  if (commands.some(({ plan }) => plan.check === 'cloudhsm-fips')) flags.delete('--fips');
  return flags.size > 0;
}

/** `projectSettings` is present only if the script's project file is not the outer command's. */
function hasOtherFile(
  { projectSettings }: EphemeralOptions,
  unmet: readonly Requirement[],
  outerFile: string | undefined,
): boolean {
  if (!projectSettings) return false;
  if (outerFile) return true;
  return unmet.some((name) => name in projectSettings);
}

/** An outer command may have taken its port from the same variable or project file. */
export async function avoidPorts<T extends DaemonOptions>(
  options: T,
  commands: readonly Pick<OuterCommand, 'home'>[],
): Promise<T> {
  const fixed = PORT_FLAGS.filter(({ option }) => options[option]);
  if (fixed.length === 0) return options;
  const taken = (await Promise.all(commands.map(listPorts))).flat();
  const moved = fixed.filter(({ option }) => taken.includes(Number(options[option])));
  for (const { long } of moved)
    note(`Warning: the surrounding keyspan command has the same ${long}, so another is used.`);
  return { ...options, ...Object.fromEntries(moved.map(({ option }) => [option, 0])) };
}

async function listPorts({ home }: Pick<OuterCommand, 'home'>): Promise<(number | null)[]> {
  const status = await findStatus(findOriginalHome(home));
  return status ? Object.values(findPorts(status)) : [];
}

function inheritSettings(own: EphemeralOptions, outer: Outer): EphemeralOptions {
  const given = new Set(listGivenFlags(own).map(({ name }) => name));
  const values = inheritFlags(own, outer);
  const inherited = FLAGS.filter(({ name }) => name in values && !given.has(name));
  const file = { ...outer.started.file, ...own.projectSettings };
  return {
    ...own,
    ...Object.fromEntries(inherited.map(({ name, option }) => [option, values[name]])),
    ...(Object.keys(file).length > 0 && { projectSettings: file }),
  };
}
