// The installation that a script's `keyspan up` starts in place of the outer command's. It has a
// home in the command's folder, and keeps that place for the rest of the run.
import { existsSync, rmSync, symlinkSync } from 'node:fs';
import { ServiceError } from '../../client/service-error.js';
import { newHome, type Home } from '../../core/home-paths.js';
import {
  locateReplacement,
  noteReplacement,
  noteStartBegun,
  noteStartFinished,
  type Replacement,
  type OuterCommand,
} from '../../home/run-state/run-folder.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { readSettingsFile } from '../../settings/read-settings.js';
import { ALL_SETTINGS } from '../../settings/settings.js';
import type { SettingValues } from '../../settings/variables.js';
import type { StartOptions } from '../daemon-process.js';
import { addPostponedSeed, POSTPONE_SEED, type RunningInstallation } from '../joining.js';
import type { UpSituation } from './nesting-rule.js';
import { avoidPorts } from './nesting.js';
import { callOperator } from '../operator-client.js';
import { copyOrigin, describeOrigin, inheritFromOrigin, resize, type Origin } from './origin.js';
import { findAwsPort, inheritFlags, type Outer } from './outer-settings.js';
import { formatLabels, type WantedSetting } from '../wanted-settings.js';

/** What a script's `up` asks for, and what it finds. */
export interface UpRequest {
  readonly commands: readonly OuterCommand[];
  /** the command whose home `up` was given */
  readonly owner: OuterCommand;
  readonly outer: Outer;
  /** the settings of the script's keyspan.yaml */
  readonly file: SettingValues;
  /** the settings that the outer installation lacks, and cannot take while it is running */
  readonly unmet: readonly WantedSetting[];
  readonly port: number;
  /** undefined if the cluster keeps its size */
  readonly hsms: number | undefined;
  readonly situation: UpSituation;
}

export interface NestedUp<T> {
  readonly options: T;
  /** the daemon's settings, in place of the keyspan.yaml in its home */
  readonly settings?: object;
  readonly daemonArgs?: readonly string[];
  /** completes a daemon that `up` has started, and returns its new status */
  readonly afterStart?: (started: RunningInstallation) => Promise<InstallationStatus>;
}

export async function replaceOuter<T extends StartOptions>(
  given: T,
  request: UpRequest,
  { isCopied }: Pick<Origin, 'isCopied'>,
): Promise<NestedUp<T>> {
  const { commands, owner, outer, hsms } = request;
  const home = newHome(locateReplacement(owner.plan.folder));
  // an `up` that has failed, or that runs at the same time, may have made the copy
  const isFirstStart = !existsSync(home.lastStart);
  const origin = describeOrigin(outer.home, commands, { isCopied });
  const inherited: SettingValues = { ...outer.started.file, ...inheritFlags(given, outer) };
  const settings = await mergeSettings(inherited, request);

  await announceReplacement(request, origin);
  await callOperator(outer.home, 'AwsListen', { ports: [] });
  if (isCopied) await copyOnce(origin, home);

  const options = {
    ...(await choosePorts(given, request)),
    // a file cannot hold this setting
    ...(inherited.faults === true && { faults: true }),
  };
  const afterStart = async (started: RunningInstallation): Promise<InstallationStatus> => {
    await inheritFromOrigin(origin, started);
    if (isFirstStart) await applyHsms(started, hsms);
    await addPostponedSeed(started);
    await takeOverEndpoints(started, outer);
    noteStartFinished(owner.plan.folder);
    return await callOperator(started.home, 'Status');
  };
  return { options, settings, daemonArgs: [POSTPONE_SEED], afterStart };
}

/** From now on, the script's commands find the new home, and wait until this `up` has finished. */
async function announceReplacement(request: UpRequest, { isCopied }: Origin): Promise<void> {
  const { owner, outer, unmet, situation } = request;
  // a copy has the results of the earlier requests, and `down --delete` has discarded them
  const acceptsEarlierRequests = isCopied || situation.state === 'deleted';
  const replacement: Replacement = {
    replaces: outer.home.root,
    options: formatLabels(unmet) || 'a new home',
    earlierRequests: acceptsEarlierRequests ? await countRequests(request) : 0,
  };
  noteStartBegun(owner.plan.folder);
  if (!situation.isReplaced) noteReplacement(owner.plan.folder, replacement);
}

async function copyOnce(origin: Origin, home: Home): Promise<void> {
  try {
    await copyOrigin(origin, home);
  } catch (error) {
    // another `up` at the same time has already filled the home
    if (error instanceof ServiceError && error.code === 'KeyspanRefused') return;
    throw error;
  }
}

/** A copy starts with as many HSMs as the outer installation has. */
async function applyHsms(started: RunningInstallation, hsms: number | undefined): Promise<void> {
  // with etcd, the cluster is no copy, and may belong to other machines too
  if (hsms !== undefined && !started.status.machine) await resize(started, hsms);
}

/** Counts the requests that the script has sent to the outer installation. */
async function countRequests({ owner, outer }: UpRequest): Promise<number> {
  const { requests } = await callOperator(outer.home, 'RecordRead', { id: owner.plan.id });
  return requests.requests - requests.setUpRequests;
}

/** The outer settings go in a file, where they give way to the script's flags and variables. */
async function mergeSettings(
  inherited: SettingValues,
  { owner, file }: UpRequest,
): Promise<object> {
  const names = ALL_SETTINGS.filter(({ flagOnly }) => !flagOnly)
    .map(({ name }) => name)
    .filter((name) => name !== 'port' && name !== 'seed');
  const home = newHome(locateReplacement(owner.plan.folder));
  return {
    ...Object.fromEntries(names.map((name) => [name, inherited[name]])),
    ...file,
    ...(await readSettingsFile(home.config)),
  };
}

/** The outer installation gives up its AWS port, but keeps its other ports. */
async function choosePorts<T extends StartOptions>(
  given: T,
  { outer, commands }: UpRequest,
): Promise<T> {
  if (given.port !== findAwsPort(outer.status)) return await avoidPorts(given, commands);
  const others = await avoidPorts({ ...given, port: 0 }, commands);
  return { ...others, port: given.port };
}

/** The script may still use the AWS endpoint and the PKCS #11 socket of its inherited variables. */
async function takeOverEndpoints(
  { home, status }: RunningInstallation,
  outer: Outer,
): Promise<void> {
  const ports = [findAwsPort(status), findAwsPort(outer.status)];
  await callOperator(home, 'AwsListen', { ports });
  rmSync(outer.status.endpoints.pkcs11, { force: true });
  symlinkSync(status.endpoints.pkcs11, outer.status.endpoints.pkcs11);
}
