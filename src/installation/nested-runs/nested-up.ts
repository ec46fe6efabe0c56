// `keyspan up` and `down` on the home of a command that judges the script.
import { existsSync } from 'node:fs';
import { readVariable } from '../../core/processes/environment.js';
import { newHome } from '../../core/home-paths.js';
import {
  locateReplacement,
  readReplacement,
  noteGap,
  noteUpState,
  readUpState,
  wasJoined,
  type OuterCommand,
} from '../../home/run-state/run-folder.js';
import { DEFAULT_AWS_PORT, type SettingName } from '../../settings/settings.js';
import type { SettingValues } from '../../settings/variables.js';
import type { StartOptions } from '../daemon-process.js';
import { chooseForUp, isUp, type UpSituation } from './nesting-rule.js';
import { findEphemeral } from './nesting.js';
import { callOperator } from '../operator-client.js';
import { isCopyable, resize } from './origin.js';
import { examineOuter, findAwsPort, type Outer } from './outer-settings.js';
import { formatLabels, listUnmet, listWanted, type WantedSetting } from '../wanted-settings.js';
import { readProjectFile } from '../project-settings.js';
import { replaceOuter, type NestedUp, type UpRequest } from './replacement.js';

interface UpOptions extends StartOptions {
  readonly home?: string | undefined;
  readonly detach?: boolean;
}

/**
 * Prepares the installation that `up` gets: the outer command's, or another in its place.
 * @param options with the profile that its tokens need
 * @param project the project's settings, if `up` reads them
 */
export async function planUp<T extends UpOptions>(
  options: T,
  commands: readonly OuterCommand[],
  project: SettingValues = {},
): Promise<NestedUp<T>> {
  const request = await readRequest(options, commands, project);
  if (!request) return { options };
  const choice = chooseForUp(request.situation);
  if (choice === 'outer') return await useOuter(options, request);
  return await replaceOuter(options, request, { isCopied: choice === 'copy' });
}

/** @returns undefined if `up` has a home of its own */
async function readRequest(
  options: UpOptions,
  commands: readonly OuterCommand[],
  project: SettingValues,
): Promise<UpRequest | undefined> {
  const { root } = newHome(options.home);
  const [owner, ...otherOwners] = commands.filter((command) => ownsHome(command, root));
  if (!owner) return undefined;
  const running = await findEphemeral(owner.home);
  if (!running) return undefined;

  const outer = await examineOuter(running);
  const file = { ...(await readScriptFile(outer, owner)), ...project };
  const wanted = listWanted(options, file);
  const unmet = await listUnmet(wanted.filter(needsRestart), outer);
  const { folder } = owner.plan;
  const situation: UpSituation = {
    unmet: unmet.map(({ name }) => name),
    state: readUpState(folder),
    wasJoined: wasJoined(folder),
    isCopyable: isCopyable(outer.status) && !usesPassphrase(owner),
    isReplaced: readReplacement(folder) !== undefined,
    // etcd belongs to the home whose file names it
    isReplaceable: otherOwners.length === 0 && file.store === undefined,
  };
  const port = findNumber(wanted, 'port') ?? DEFAULT_AWS_PORT;
  const createsCluster = situation.state === 'unused' || situation.state === 'deleted';
  const hsms = createsCluster ? findNumber(wanted, 'hsms') : undefined;
  return { commands, owner, outer, file, unmet, port, hsms, situation };
}

const ownsHome = ({ home, plan }: OuterCommand, root: string): boolean =>
  root === home || root === locateReplacement(plan.folder);

/** A running installation can take another AWS port and another number of HSMs. */
const needsRestart = ({ name }: WantedSetting): boolean => name !== 'port' && name !== 'hsms';

function findNumber(wanted: readonly WantedSetting[], name: SettingName): number | undefined {
  const found = wanted.find((setting) => setting.name === name);
  return found && Number(found.value);
}

/** The script may have written its keyspan.yaml to `$KEYSPAN_HOME` or to the user's own home. */
async function readScriptFile(outer: Outer, { userConfig }: OuterCommand): Promise<SettingValues> {
  const found = [outer.home.config, userConfig].find((path) => path && existsSync(path));
  return found === undefined ? {} : await readProjectFile(found);
}

/** A copy opens only with the outer command's passphrase, which may not be the script's. */
const usesPassphrase = ({ hasPassphrase = false }: OuterCommand): boolean =>
  hasPassphrase || readVariable('KEYSPAN_PASSPHRASE') !== undefined;

async function useOuter<T extends UpOptions>(options: T, request: UpRequest): Promise<NestedUp<T>> {
  const { commands, owner, outer, unmet, port, hsms } = request;
  const { state } = request.situation;
  // after `up --detach`, these settings are refused without the outer command too. An `up` in the
  // foreground may have been stopped by a signal, which leaves no trace here
  if (unmet.length > 0 && state !== 'detached') {
    noteGap(commands, { kind: 'ignored-option', subject: formatLabels(unmet), count: 1 });
  }
  if (!isUp(state)) noteUpState(owner.plan.folder, options.detach ? 'detached' : 'foreground');
  if (hsms !== undefined) await resize(outer, hsms);
  // if the port is taken, the option stays, and `up` refuses it
  const hasPort = await addAwsPort(outer, port);
  return { options: hasPort ? { ...options, port: 0 } : options };
}

/** @returns false if the installation cannot listen there */
async function addAwsPort({ home, status }: Outer, added: number): Promise<boolean> {
  const ports = [findAwsPort(status), added].filter((port) => port !== 0);
  try {
    await callOperator(home, 'AwsListen', { ports });
    return true;
  } catch {
    return false;
  }
}

/** Gives up what `up` has taken on the outer installation, which keeps running. */
export async function leaveOuter(
  { home, plan }: OuterCommand,
  { isDeleted = false },
): Promise<void> {
  const outer = await findEphemeral(home);
  if (outer) await callOperator(outer.home, 'AwsListen', { ports: [findAwsPort(outer.status)] });
  const state = readUpState(plan.folder);
  if (state === 'unused' || state === 'deleted') return;
  noteUpState(plan.folder, isDeleted ? 'deleted' : 'stopped');
}
