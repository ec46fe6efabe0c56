// Gives a run, a kit or `startKeyspan` the installation that nesting-rule.ts chooses.
import { readVariable } from '../core/system/environment.js';
import {
  findHome,
  findOriginalHome,
  locateReplacement,
  readReplacement,
} from '../core/system/home.js';
import { noteGuest, type OuterCommand } from '../home/record-folder.js';
import { FLAGS, PORT_FLAGS, type DaemonOptions } from '../settings/flags.js';
import { findPorts } from '../settings/last-start.js';
import { note } from '../terminal/output.js';
import type { EphemeralOptions } from './ephemeral-installation.js';
import { listUnmetFlags, type RunningInstallation } from './joining.js';
import { chooseInstallation, type InnerKind, type Situation } from './nesting-rule.js';
import { findStatus } from './operator-client.js';
import { describeOrigin } from './origin.js';
import { examineOuter, inheritFlags, isMet, listWanted, type Outer } from './outer-settings.js';
import {
  addProjectSettings,
  addVariables,
  findProjectFile,
  listGivenFlags,
} from './project-settings.js';
import type { Surroundings } from './surroundings.js';

export interface Nesting {
  /** with the project's settings, and with those that it inherits */
  readonly options: EphemeralOptions;
  /** present if it must use this installation, and not start one */
  readonly joins?: RunningInstallation;
}

interface Inner {
  readonly kind: InnerKind;
  /** that of `--home` */
  readonly home?: string | undefined;
}

/** @throws the errors of `addProjectSettings` */
export async function planNesting(
  given: EphemeralOptions,
  surroundings: Surroundings,
  { kind, home }: Inner,
): Promise<Nesting> {
  const { commands, project } = surroundings;
  const found = commands.length > 0 && (await findEphemeral(findOuterHome(kind, surroundings)));
  if (!found) return { options: await avoidPorts(await addProjectSettings(given, home), commands) };
  const outer = await examineOuter(found);
  // the outer installation has that project's settings, or its own flags instead
  const isSameProject = findProjectFile() === project;
  const own = isSameProject ? addVariables(given) : await addProjectSettings(given, home);
  const owners = commands.filter((command) => command.home === outer.home.root);
  const choice = chooseInstallation(describeSituation(own, outer, surroundings, { kind, home }));
  if (choice === 'outer') {
    for (const { plan } of owners) noteGuest(plan.folder, 'run');
    return { options: own, joins: outer };
  }
  if (choice === 'empty') {
    const whole = isSameProject ? await addProjectSettings(given, home) : own;
    return { options: await avoidPorts(whole, commands) };
  }
  const origin = describeOrigin(outer.home, commands, { isCopied: choice === 'copy' });
  return { options: { ...(await avoidPorts(inheritSettings(own, outer), commands)), origin } };
}

/** A kit belongs to the installation of its variables, but never to one of `keyspan up`. */
function findOuterHome(kind: InnerKind, { commands, home }: Surroundings): string | undefined {
  if (kind !== 'kit') return home;
  const named = readVariable('KEYSPAN_HOME');
  return commands.find(({ plan }) => locateReplacement(plan.folder).root === named)?.home ?? named;
}

/** Tests must not kill the HSMs or move the clock of an installation that someone keeps. */
export async function findEphemeral(root?: string): Promise<RunningInstallation | undefined> {
  if (root === undefined) return undefined;
  const home = findOriginalHome(root);
  const status = await findStatus(home);
  return status?.ephemeral ? { home, status } : undefined;
}

function describeSituation(
  own: EphemeralOptions,
  outer: Outer,
  { commands, role, project }: Surroundings,
  { kind, home }: Inner,
): Situation {
  const { settings = {}, clusters, tokens } = outer.status;
  const { projectSettings, token = [] } = own;
  const wanted = listWanted({ ...own, ephemeral: true }, projectSettings ?? {});
  const unmet = wanted.filter((one) => !isMet(one, outer));
  const others = [
    ...(token.length > 0 && !tokens ? (['pkcs11Profile'] as const) : []),
    ...(home !== undefined && findHome(home).root !== outer.home.root ? (['home'] as const) : []),
    // an inner --softhsm replaces the outer --module
    ...(own.softhsm && settings['module'] !== own.module ? (['module'] as const) : []),
  ];
  // `check --fips` has that option, although its cluster is not in FIPS mode
  const hasFipsRules = commands.some(({ plan }) => plan.check === 'cloudhsm-fips');
  const flags = listUnmetFlags(outer.status, own).filter(
    (one) => one !== '--fips' || !hasFipsRules,
  );
  const hasOtherFile =
    !!projectSettings && (!!project || unmet.some(({ name }) => name in projectSettings));
  return {
    kind,
    unmet: [...unmet.map(({ name }) => name), ...others],
    isOtherProject: flags.length + others.length > 0 || hasOtherFile,
    hasRole: role !== undefined,
    isMovable: clusters.length === 0 && settings['s3Directory'] === undefined,
    hasFixedPort: PORT_FLAGS.some(({ name }) => settings[name]),
    isReplaced: commands.some(
      ({ plan }) => readReplacement(plan.folder)?.replaces === outer.home.root,
    ),
  };
}

/** A port from a variable or from the project's file may also be that of an outer command. */
export async function avoidPorts<T extends DaemonOptions>(
  options: T,
  commands: readonly OuterCommand[],
): Promise<T> {
  const fixed = PORT_FLAGS.filter(({ option }) => options[option]);
  const homes = fixed.length > 0 ? commands.map(({ home }) => findOriginalHome(home)) : [];
  const statuses = await Promise.all(homes.map((home) => findStatus(home)));
  const taken = statuses.flatMap((status) => (status ? Object.values(findPorts(status)) : []));
  const moved = fixed.filter(({ option }) => taken.includes(Number(options[option])));
  for (const { long } of moved)
    note(`Warning: the surrounding keyspan command has this --${long}, so another one is used.`);
  return { ...options, ...Object.fromEntries(moved.map(({ option }) => [option, 0])) };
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
