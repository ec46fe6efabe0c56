// Which installation a run, a kit or `startKeyspan` gets inside a command that judges it
// (docs/guides/nested-runs.md).
import { isDeepStrictEqual } from 'node:util';
import { readVariable } from '../core/system/environment.js';
import { findHome, type Home } from '../core/system/home.js';
import type { StartSettings } from '../protocol/keyspan/operator.js';
import { FLAGS, PORT_FLAGS } from '../settings/flags.js';
import { findPorts } from '../settings/last-start.js';
import { note } from '../terminal/output.js';
import type { EphemeralOptions } from './ephemeral-installation.js';
import { listOuterCommands } from '../home/record-folder.js';
import { listUnmetFlags, type RunningInstallation } from './joining.js';
import { callOperator, findStatus } from './operator-client.js';
import {
  addProjectSettings,
  addVariables,
  findProjectFile,
  listGivenFlags,
} from './project-settings.js';

/** Names the home of the nearest surrounding run. */
const OUTER_HOME = 'KEYSPAN_OUTER_HOME';
/** Names the keyspan.config.yaml that this run has applied. */
const OUTER_PROJECT = 'KEYSPAN_OUTER_PROJECT';

/** The flags that an existing home cannot follow. */
const NEED_NEW_HOME = ['--region', '--account', '--fips', '--no-cluster', '--home'];

/** The variables by which inner runs find the installation around them. */
export const describeToInnerRuns = (home: Home): Record<string, string> => ({
  [OUTER_HOME]: home.root,
  [OUTER_PROJECT]: findProjectFile() ?? '',
});

/** `separate` is for all that starts empty, such as `startKeyspan` and an inner check. */
export type InnerKind = 'run' | 'kit' | 'separate';

export interface Nesting {
  /** with the project's settings, and with those that it inherits */
  readonly options: EphemeralOptions;
  /** present if it must use this installation, and not start one */
  readonly joins?: RunningInstallation;
}

/** @throws the errors of `addProjectSettings` */
export async function planNesting(
  given: EphemeralOptions,
  { kind, home }: { readonly kind: InnerKind; readonly home?: string | undefined },
): Promise<Nesting> {
  const commands = listOuterCommands();
  const withRole = commands.find(({ plan }) => plan.role);
  const mayInherit = commands.length > 0 && (kind !== 'separate' || withRole);
  const outer = mayInherit && (await findEphemeral(kind === 'kit' ? 'KEYSPAN_HOME' : OUTER_HOME));
  if (!outer) return { options: await avoidOuterPorts(await addProjectSettings(given, home)) };
  // the surrounding installation has those settings, or its own flags instead
  const isSameProject = findProjectFile() === readVariable(OUTER_PROJECT);
  const own = isSameProject ? addVariables(given) : await addProjectSettings(given, home);
  const started = await callOperator(outer.home, 'StartSettings');
  const unmet = listUnmet(own, { ...outer, started }, home);
  // `check --fips` reports the rules of FIPS mode, although its cluster is not in that mode
  const hasFipsRules = commands.some(({ plan }) => plan.check === 'cloudhsm-fips');
  const isMet = unmet.every((flag) => flag === '--fips' && hasFipsRules);
  const hasOwnProject = !isSameProject && readVariable(OUTER_PROJECT) && own.projectSettings;
  if ((!isMet || hasOwnProject) && kind === 'run' && !withRole) {
    const whole = isSameProject ? await addProjectSettings(given, home) : own;
    return { options: await avoidOuterPorts(whole) };
  }
  const { settings = {}, clusters } = outer.status;
  const canCopy = clusters.length === 0 && settings['s3Directory'] === undefined;
  const hasFixedPort = PORT_FLAGS.some(({ name }) => settings[name]);
  if (isMet && (kind === 'kit' || !canCopy || hasFixedPort)) return { options: own, joins: outer };
  const isCopied = canCopy && !unmet.some((flag) => NEED_NEW_HOME.includes(flag));
  const { seed, tokens: token } = withRole ?? commands.at(-1) ?? {};
  const origin = { home: outer.home, isCopied, seed, token };
  const options = await avoidOuterPorts(inheritSettings(own, { ...outer, started }));
  return { options: { ...options, origin } };
}

/** A port from a variable or from the project's file may also be that of an outer command. */
async function avoidOuterPorts(options: EphemeralOptions): Promise<EphemeralOptions> {
  const fixed = PORT_FLAGS.filter(({ option }) => options[option]);
  const homes = fixed.length > 0 ? listOuterCommands().map(({ home }) => findHome(home)) : [];
  const statuses = await Promise.all(homes.map((home) => findStatus(home)));
  const taken = statuses.flatMap((status) => (status ? Object.values(findPorts(status)) : []));
  const moved = fixed.filter(({ option }) => taken.includes(Number(options[option])));
  for (const { long } of moved)
    note(`Warning: the surrounding keyspan command has this --${long}, so another one is used.`);
  return { ...options, ...Object.fromEntries(moved.map(({ option }) => [option, 0])) };
}

/** Tests must not kill the HSMs or move the clock of an installation that someone keeps. */
export async function findEphemeral(variable: string): Promise<RunningInstallation | undefined> {
  const root = readVariable(variable);
  if (root === undefined) return undefined;
  const home = findHome(root);
  const status = await findStatus(home);
  return status?.ephemeral ? { home, status } : undefined;
}

type Outer = RunningInstallation & { readonly started: StartSettings };

function listUnmet(own: EphemeralOptions, outer: Outer, home: string | undefined): string[] {
  const { projectSettings = {}, token = [] } = own;
  const applied = { ...outer.status.settings, ...outer.started.file };
  const isApplied = (name: string): boolean =>
    isDeepStrictEqual(JSON.parse(JSON.stringify(projectSettings[name])), applied[name]);
  return [
    ...listUnmetFlags(outer.status, own),
    ...(token.length > 0 && !outer.status.tokens ? ['--token'] : []),
    ...(home !== undefined && findHome(home).root !== outer.home.root ? ['--home'] : []),
    ...Object.keys(projectSettings).filter((name) => !isApplied(name)),
  ];
}

function inheritSettings(own: EphemeralOptions, { status, started }: Outer): EphemeralOptions {
  const hasOwnLibrary = own.softhsm !== undefined || own.module !== undefined;
  const given = new Set(listGivenFlags(own).map(({ name }) => name));
  const values: Record<string, unknown> = { ...started.flags };
  for (const { name } of PORT_FLAGS) if (status.settings?.[name] !== undefined) values[name] = 0;
  if (status.tokens) values['pkcs11Profile'] = 'softhsm';
  for (const name of ['seed', ...(hasOwnLibrary ? ['softhsm', 'module'] : [])]) delete values[name];
  const inherited = FLAGS.filter(({ name }) => name in values && !given.has(name));
  const file = { ...started.file, ...own.projectSettings };
  return {
    ...own,
    ...Object.fromEntries(inherited.map(({ name, option }) => [option, values[name]])),
    ...(Object.keys(file).length > 0 && { projectSettings: file }),
  };
}
