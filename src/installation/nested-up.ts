// `keyspan up` and `down` on the home of a command that judges the script. With other settings,
// `up` starts an installation that takes that home's place for the rest of the run.
import { existsSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import {
  locateReplacement,
  newHome,
  readReplacement,
  type Home,
  type Replacement,
} from '../core/system/home.js';
import { ownIdentity } from '../core/system/process-identity.js';
import { hasGuest, noteGap, noteGuest, type OuterCommand } from '../home/record-folder.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { findPorts } from '../settings/last-start.js';
import { readSettingsFile } from '../settings/read-settings.js';
import { ALL_SETTINGS, DEFAULT_AWS_PORT } from '../settings/settings.js';
import type { SettingValues } from '../settings/variables.js';
import type { StartOptions } from './daemon-process.js';
import { addSeedAndTokens } from './joining.js';
import { chooseInstallation } from './nesting-rule.js';
import { avoidPorts, findEphemeral } from './nesting.js';
import { callOperator } from './operator-client.js';
import { describeOrigin, inheritFromOrigin, resize } from './origin.js';
import { examineOuter, inheritFlags, isMet, listWanted, type Outer } from './outer-settings.js';
import { readProjectFile } from './project-settings.js';

export interface NestedUp<T> {
  readonly options: T;
  /** the settings of the daemon, in place of those in its home */
  readonly settings?: object;
  /** completes a daemon that `up` has started */
  readonly afterStart?: (home: Home, status: InstallationStatus) => Promise<void>;
}

const findAwsPort = (status: InstallationStatus): number => findPorts(status)['port'] ?? 0;

/** @param options with the profile that its tokens need */
export async function planUp<T extends StartOptions & { readonly home?: string | undefined }>(
  options: T,
  commands: readonly OuterCommand[],
): Promise<NestedUp<T>> {
  const { root } = newHome(options.home);
  const owners = commands.filter(({ home, plan }) =>
    [home, locateReplacement(plan.folder).root].includes(root),
  );
  const [command] = owners;
  const found = await findEphemeral(command?.home);
  if (!command || !found) return { options };
  const [outer, { folder }] = [await examineOuter(found), command.plan];
  const config = [outer.home.config, command.userConfig].find((path) => path && existsSync(path));
  const file: SettingValues = config === undefined ? {} : await readProjectFile(config);
  const wanted = listWanted(options, file);
  // a running installation can take these two as well
  const unmet = wanted.filter((one) => !isMet(one, outer) && !/^(?:port|hsms)$/.test(one.name));
  const isDeleted = hasGuest(folder, 'deleted');
  const hasRun = hasGuest(folder, 'up') && !isDeleted;
  const isReplaced = readReplacement(folder) !== undefined;
  const choice = chooseInstallation({
    kind: 'up',
    unmet: [...unmet.map(({ name }) => name), ...(isDeleted ? (['home'] as const) : [])],
    isReplaced,
    // an earlier `up` may have left keys there, and etcd belongs to the home whose file names it
    isMovable: !hasRun && owners.length === 1 && file.store === undefined,
  });
  const labels = unmet.map(({ label }) => label).join(', ');
  if (choice === 'seeded') {
    // these were meant for the installation that the script has deleted
    const { requests } = await callOperator(outer.home, 'RecordRead', { id: command.plan.id });
    const earlierRequests = isDeleted ? requests.requests - requests.setUpRequests : 0;
    const replacement: Replacement = {
      replaces: outer.home.root,
      options: labels || 'a new home',
      earlierRequests,
    };
    const paths = locateReplacement(folder);
    writeFileSync(paths.starter, JSON.stringify({ v: 1, ...ownIdentity() }));
    if (!isReplaced) writeFileSync(paths.file, JSON.stringify(replacement));
    return await replace(options, { outer, commands, command, file });
  }
  if (labels) noteGap(commands, { kind: 'ignored-option', subject: labels, count: 1 });
  noteGuest(folder, 'up');
  const { hsms, port = DEFAULT_AWS_PORT } = Object.fromEntries(
    wanted.map((one) => [one.name, one.value]),
  );
  if (!hasRun && hsms !== undefined) await resize(outer, Number(hsms));
  const ports = [findAwsPort(outer.status), Number(port)].filter(Boolean);
  // if the port is taken, `up` warns that it is ignored
  const hasPort = await callOperator(outer.home, 'AwsListen', { ports }).then(Boolean, () => false);
  return { options: hasPort ? { ...options, port: 0 } : options };
}

interface Replaced {
  readonly outer: Outer;
  readonly commands: readonly OuterCommand[];
  readonly command: OuterCommand;
  /** the settings of the script's keyspan.yaml */
  readonly file: SettingValues;
}

/** The script may also use the endpoint and the socket of its inherited variables. */
async function replace<T extends StartOptions>(
  given: T,
  { outer, commands, command, file }: Replaced,
): Promise<NestedUp<T>> {
  const paths = locateReplacement(command.plan.folder);
  const inherited: SettingValues = { ...outer.started.file, ...inheritFlags(given, outer) };
  // in the file, they give way to the script's flags and variables
  const kept = ALL_SETTINGS.filter(
    ({ name, flagOnly }) => !flagOnly && !/^(?:port|seed)$/.test(name),
  );
  const settings = {
    ...Object.fromEntries(kept.map(({ name }) => [name, inherited[name]])),
    ...file,
    ...(await readSettingsFile(newHome(paths.root).config)),
  };
  await callOperator(outer.home, 'AwsListen', { ports: [] });
  const port = findAwsPort(outer.status);
  const own = await avoidPorts({ ...given, port: given.port === port ? 0 : given.port }, commands);
  const origin = describeOrigin(outer.home, commands, { isCopied: false });
  // the outer seed comes first, as it does in the outer installation
  const [seed, laterSeed] = origin.seed === undefined ? [given.seed] : [undefined, given.seed];
  const afterStart = async (started: Home, status: InstallationStatus): Promise<void> => {
    const inner = { home: started, status };
    await inheritFromOrigin(origin, inner);
    await addSeedAndTokens(inner, { seed: laterSeed });
    await callOperator(started, 'AwsListen', { ports: [findAwsPort(status), port] });
    rmSync(outer.status.endpoints.pkcs11, { force: true });
    symlinkSync(status.endpoints.pkcs11, outer.status.endpoints.pkcs11);
    rmSync(paths.starter, { force: true });
  };
  const flags = {
    ...(inherited.faults === true && { faults: true }),
    ...(given.port === port && { port }),
  };
  return { options: { ...own, ...flags, seed }, settings, afterStart };
}

/** Gives up what `up` has taken on the outer installation, which keeps running. */
export async function leaveOuter(
  { home, plan }: OuterCommand,
  { isDeleted = false },
): Promise<void> {
  const outer = await findEphemeral(home);
  if (outer) await callOperator(outer.home, 'AwsListen', { ports: [findAwsPort(outer.status)] });
  if (isDeleted && hasGuest(plan.folder, 'up')) noteGuest(plan.folder, 'deleted');
}
