import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { deadlineIn, hasPassed, pause, waitUntil, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { HomeLock } from '../../home/home-lock.js';
import { explainKilledDaemon } from '../../home/killed-daemon.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { TokenSpec } from '../../protocol/keyspan/token-specs.js';
import type { SeedMode } from '../../protocol/seed-rule.js';
import { FLAGS } from '../../settings/flags.js';
import {
  readProjectSettings,
  readVariableOptions,
  warnOfProjectFiles,
  writeSettings,
} from '../../installation/project-settings.js';
import type { SettingValues } from '../../settings/variables.js';
import type { RunningInstallation } from '../../installation/joining.js';
import type { Command } from '../command.js';
import {
  checkEphemeral,
  followDaemon,
  openSeed,
  startDaemon,
  startTimeoutMs,
  startWithin,
  stopDaemon,
  type StartOptions,
} from '../../installation/daemon-process.js';
import type { DaemonFile } from '../../installation/daemon-file.js';
import type { NestedUp } from '../../installation/nested-runs/replacement.js';
import {
  isOuterRoot,
  isReplacementRoot,
  listOuterCommands,
} from '../../home/run-state/run-folder.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { checkRequirements } from '../../installation/requirements.js';
import { parseTokens, selectProfile } from '../../installation/softhsm/token-option.js';
import { SEED_EXAMPLE, withStartOptions } from '../start-options.js';
import { printError, EXIT, note, ignoreOutputErrors } from '../../terminal/output.js';
import { announce } from './announce.js';
import { inheritLastStart } from './last-options.js';
import { notifySystemd, refuseSecondDaemon, warnOfService } from './service-start.js';
import type { BackupFileOptions, OpenBackupFile } from './recovery.js';
import { findDaemon } from '../../home/home-processes.js';
import { describeLoggedProblems } from './logged-problems.js';
import { isHomeless } from './homeless-daemon.js';

const POLL_MS = 100;
/** how often to try starting while the store is locked by a daemon that has not registered yet */
const TRIES_MAX = 5;

export interface UpOptions extends SharedOptions, StartOptions, BackupFileOptions {
  readonly detach?: boolean;
  /** for the entry points of containers */
  readonly stages?: Stages;
  /** the lock of a restart, which keeps it until this start has ended */
  readonly heldLock?: HomeLock;
}

interface Stages {
  /** takes the place of the usual status and first steps. An error stops the daemon */
  readonly whenReady: (status: InstallationStatus) => void | Promise<void>;
  readonly beforeStop?: () => Promise<void>;
}

export function define(program: Command): void {
  const command = program
    .add('up', 'start the installation, or print its status if it is already running')
    .option('-d, --detach', 'run in the background; return once the installation is ready')
    .option('--backup-file <file>', 'with --recover: also use this exported backup')
    .option('--passphrase-file <file>', 'file whose first line is the passphrase of --backup-file');
  withStartOptions(command, FLAGS).addHelpText('after', SEED_EXAMPLE).handle(up);
}

/**
 * Starts the installation. If it is already running or another process is starting it, prints its
 * status instead.
 */
export async function up(flags: UpOptions): Promise<number> {
  const given = addSeed(flags);
  const project = await readProject(given);
  const tokens = parseTokens(given);
  const pkcs11Profile = given.pkcs11Profile ?? (project?.pkcs11Profile as string | undefined);
  const profile = await selectProfile(tokens, findHome(given.home), { ...given, pkcs11Profile });
  using seed = openSeed(given);
  const own = { ...given, ...profile, ...(seed && { seed: seed.path }) };
  const { options, ...nested } = await followOuterCommands(own, project);
  using backup = await openBackupIfGiven(options);
  const timeoutMs = startTimeoutMs(options);
  using ownLock = options.heldLock ? undefined : await lockHome(findHome(options.home), timeoutMs);
  const deadline = deadlineIn(timeoutMs);
  for (let tries = 1; ; tries += 1) {
    // a running daemon records where its sockets are
    const home = findHome(options.home);
    const running = await awaitRunning(home, deadline);
    if (running && isHomeless(home, running)) {
      await checkRequirements(home);
      await (await import('./daemon-stop.js')).stopBeforeStart(home, options, running);
      continue;
    }
    if (running) {
      const { requireOwnVersion } = await import('../../installation/daemon-version.js');
      const { judgeDaemon, withWarnings } = await import('./daemon-findings.js');
      await requireOwnVersion(home, timeoutMs);
      // nothing is starting, so a long seed must not keep other commands waiting
      ownLock?.[Symbol.dispose]();
      refuseSecondDaemon(home, running.pid);
      const isExplicit = flags.seed !== undefined;
      await applyToRunning({ home, status: running }, options, { seed, isExplicit, project });
      if (options.recover) {
        await (await import('./recovery.js')).recoverHsms(home, running, backup?.request);
      }
      const { status, code } = await recoverIfAsked(home, running, options);
      const findings = await judgeDaemon(home, running);
      const whole = withWarnings(await addTokens(tokens, home, status), findings);
      announce(home, whole, { ...options, already: true });
      return code;
    }
    if (options.ephemeral) await checkEphemeral(home);
    await checkRequirements(home);
    if (options.ephemeral) ownLock?.removeFolderIfEmpty();
    if (tries === 1) warnOfService(home);
    const whole = options.recover ? inheritLastStart(home, options) : options;
    const mayWait = tries < TRIES_MAX && !hasPassed(deadline);
    const code = await start(home, whole, {
      timeoutMs,
      mayWait,
      seed,
      backup,
      tokens,
      ownLock,
      ...(project && { settings: project }),
      ...nested,
    });
    if (code !== undefined) return code;
    await pause(POLL_MS * tries);
  }
}

async function lockHome(home: Home, timeoutMs: number): Promise<HomeLock> {
  // the lock creates the folder, which must not happen in the wrong place or as the wrong user
  if (!existsSync(home.root)) await checkRequirements(home);
  return await HomeLock.take(home, 'starting', { timeoutMs });
}

async function openBackupIfGiven(options: UpOptions): Promise<OpenBackupFile | undefined> {
  if (options.backupFile === undefined && options.passphraseFile === undefined) return undefined;
  return await (await import('./recovery.js')).openBackupFile(findHome(options.home), options);
}

/** Inside a check, the default home is that of the check. */
async function followOuterCommands(
  options: UpOptions,
  project: SettingValues | undefined,
): Promise<NestedUp<UpOptions>> {
  const commands = listOuterCommands();
  if (commands.length === 0) return { options };
  const { planUp } = await import('../../installation/nested-runs/nested-up.js');
  const { hasTokens } = await import('../../testing/seed-content.js');
  const profile = (await hasTokens(options.seed)) && { pkcs11Profile: 'softhsm' };
  return await planUp({ ...profile, ...options }, commands, project);
}

/** The daemon reads the variables itself, but a seed may be a pipe that only this process has. */
export function addSeed(given: UpOptions): UpOptions {
  const { seed } = readVariableOptions(given);
  return { ...given, ...(seed && { seed }) };
}

/** A persistent installation serves many projects, so the current folder has no say in it. */
async function readProject({ ephemeral, home }: UpOptions): Promise<SettingValues | undefined> {
  const found = findHome(home);
  if (ephemeral) return await readProjectSettings(found.root);
  warnOfProjectFiles(found);
  return undefined;
}

interface Sources {
  readonly seed: DaemonFile | undefined;
  /** whether `--seed` gives the seed, and not a variable or a file */
  readonly isExplicit: boolean;
  readonly project: SettingValues | undefined;
}

/** Refuses the settings that a running installation lacks, and then applies the seed. */
async function applyToRunning(
  installation: RunningInstallation,
  options: UpOptions,
  { seed, isExplicit, project }: Sources,
): Promise<void> {
  const { readFileSettings } = await import('../../settings/read-settings.js');
  const { listWanted } = await import('../../installation/wanted-settings.js');
  const { requireSettings } = await import('./unmet-settings.js');
  const file = { ...(await readFileSettings(installation.home)), ...project };
  await requireSettings(listWanted(options, file), installation);
  using seedOfFile = seed ? undefined : openSeed({ seed: file.seed as string | undefined });
  const wanted = seed ?? seedOfFile;
  const { home } = installation;
  if (wanted) await applySeed(home, wanted, await chooseSeedMode(home, { isExplicit }));
}

/** @returns undefined for the home's own seed */
async function chooseSeedMode(
  home: Home,
  { isExplicit }: Pick<Sources, 'isExplicit'>,
): Promise<SeedMode | undefined> {
  const { callOperator } = await import('../../installation/operator-client.js');
  // if a run, a check or a kit has started the installation, the home's own seed is theirs
  const { hasOwner } = await callOperator(home, 'StartSettings');
  if (!hasOwner && !isReplacementRoot(home.root)) return undefined;
  // without the check, this seed would be the home's own, which keeps the script's changes
  return isExplicit && !isOuterRoot(home.root) ? 'override' : 'layer';
}

/** Applies a seed to a running daemon. */
async function applySeed(home: Home, seed: DaemonFile, mode: SeedMode | undefined): Promise<void> {
  const { callLongRunning } = await import('../../installation/operator-client.js');
  const applying = callLongRunning(home, 'Seed', { path: seed.path, mode });
  const { tokens, warning, ...keys } = await seed.during(applying);
  const count = ({ made, present }: typeof keys): string =>
    `${made} created, ${present} already present.`;
  if (warning) note(warning);
  note(`Applied the seed. Keys: ${count(keys)}${tokens ? ` Tokens: ${count(tokens)}` : ''}`);
  if (tokens) (await import('../../installation/softhsm/create-tokens.js')).warnOfTokens(tokens);
}

/**
 * Creates the tokens of `--token`.
 * @returns the status with all tokens that exist now
 */
async function addTokens(
  tokens: readonly TokenSpec[],
  home: Home,
  status: InstallationStatus,
): Promise<InstallationStatus> {
  if (tokens.length === 0 && !status.tokens) return status;
  const { createTokens } = await import('../../installation/softhsm/create-tokens.js');
  await createTokens(tokens, home);
  if (tokens.length > 0 && status.settings?.['softhsm'] === true) {
    note((await import('../../installation/softhsm/side-effects.js')).TOKEN_IS_ELSEWHERE);
  }
  const { callOperator } = await import('../../installation/operator-client.js');
  return { ...status, ...(await callOperator(home, 'TokenList')) };
}

/**
 * Returns the status of a running daemon, waiting for it to finish starting or stopping.
 * @throws KeyspanError KeyspanConnection if its sockets are gone
 */
async function awaitRunning(
  given: Home,
  deadline: Deadline,
): Promise<InstallationStatus | undefined> {
  let home = given;
  while (!existsSync(home.operatorSocket)) {
    // the operator client is loaded lazily, because it is not needed when no daemon is running
    if (!findDaemon(home) || hasPassed(deadline)) return undefined;
    const { awaitSockets, whyUnreachable } =
      await import('../../installation/operator-transport.js');
    home = await awaitSockets(home);
    const obstacle = whyUnreachable(home);
    if (obstacle !== undefined) throw new KeyspanError('KeyspanConnection', obstacle);
    await pause(POLL_MS);
  }
  const { findAnyStatus } = await import('../../installation/operator-client.js');
  let status: InstallationStatus | undefined;
  const hasSettled = async (): Promise<boolean> => {
    status = await findAnyStatus(home);
    return status?.state !== 'STARTING' && status?.state !== 'STOPPING';
  };
  await waitUntil(hasSettled, { deadline, pollMs: POLL_MS });
  return status;
}

interface Attempt extends Omit<NestedUp<UpOptions>, 'options'> {
  readonly timeoutMs: number;
  readonly mayWait: boolean;
  readonly seed: DaemonFile | undefined;
  readonly backup: OpenBackupFile | undefined;
  readonly tokens: readonly TokenSpec[];
  /** undefined during a restart */
  readonly ownLock: HomeLock | undefined;
}

/** @returns the exit code, or undefined if another daemon started first and the caller may retry */
async function start(
  home: Home,
  options: UpOptions,
  { timeoutMs, mayWait, seed, backup, tokens, ownLock, ...nested }: Attempt,
): Promise<number | undefined> {
  const { settings, daemonArgs = [], afterStart } = nested;
  const detached = options.detach ?? false;
  const file = settings && (await writeSettings(home, settings));
  const args = [...(file ? ['--settings', file.path] : []), ...daemonArgs];
  const { child, ready } = startDaemon(home, options, {
    detached,
    args,
    backupFile: backup?.request,
    lock: ownLock ?? options.heldLock,
  });
  void ready.catch(() => undefined).then(() => file?.[Symbol.dispose]());
  const ended = new Promise<number>((resolve) => {
    child.once('exit', (code) => resolve(code ?? EXIT.failed));
  });
  const following = detached ? undefined : followDaemon(child).catch(() => undefined);
  const release = forwardSignals(child, { detached, beforeStop: options.stages?.beforeStop });
  // the foreground process must keep running with the daemon even if its output is closed
  if (!detached) ignoreOutputErrors();
  let recovered: number;
  try {
    let status: InstallationStatus = await startWithin(seed?.during(ready) ?? ready, timeoutMs);
    // the daemon has recorded where its sockets are
    const started = findHome(options.home);
    ({ status, code: recovered } = await recoverIfAsked(started, status, options));
    if (afterStart) status = await afterStart({ home: started, status });
    // in the foreground, this function returns only when the daemon stops
    seed?.[Symbol.dispose]();
    await installClient(started, status);
    const whole = await addTokens(tokens, started, status);
    // a container's hooks may run commands that need the lock
    ownLock?.[Symbol.dispose]();
    if (options.stages) await options.stages.whenReady(whole);
    else announce(home, whole, options);
    await notifySystemd();
  } catch (error) {
    await stopDaemon(child);
    release();
    if (mayWait && isKeyspanError(error) && error.code === 'StoreInUse') return undefined;
    // the log would only bury the message about a wrong setting
    if (!isKeyspanError(error, 'KeyspanConfig')) noteLoggedProblems(home);
    printError(error);
    return isKeyspanError(error, 'KeyspanUsage') ? EXIT.usage : EXIT.failed;
  }
  if (detached) {
    release();
    child.unref();
    return recovered;
  }
  const code = await ended;
  release();
  await following;
  if (child.signalCode) note(`Keyspan's daemon was killed by ${child.signalCode}.`);
  const cause = child.signalCode === 'SIGKILL' && explainKilledDaemon(home);
  if (cause) note(cause);
  return code;
}

/** @returns the status afterwards, and the exit code, which is 1 if something is still lost */
async function recoverIfAsked(
  home: Home,
  status: InstallationStatus,
  { recover }: UpOptions,
): Promise<{ status: InstallationStatus; code: number }> {
  if (!recover) return { status, code: EXIT.ok };
  const code = await (await import('../clusters/lost-keys.js')).recoverAllClusters(home);
  const { callOperator } = await import('../../installation/operator-client.js');
  return { status: await callOperator(home, 'Status'), code };
}

/** At each start, because the HSMs' addresses and the port may have changed. */
async function installClient(home: Home, { settings }: InstallationStatus): Promise<void> {
  const isWanted = settings?.['cloudhsm'] === true;
  if (!isWanted && !existsSync(join(home.public, 'cloudhsm'))) return;
  const { findHomeClient, prepareClient, removeCopiedClient } =
    await import('../../cloudhsm-client/ready-client.js');
  removeCopiedClient(home);
  if (isWanted) await prepareClient(findHomeClient(home), home, process.env);
}

/** Forwards signals to the daemon, which then stops gracefully. */
function forwardSignals(
  child: { kill(signal: NodeJS.Signals): boolean },
  settings: { readonly detached: boolean; readonly beforeStop: Stages['beforeStop'] },
): () => void {
  // a terminal also sends Ctrl-C to a daemon in the same foreground group
  const daemonGetsCtrlC = process.stdin.isTTY && !settings.detached;
  const forward = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGINT' && daemonGetsCtrlC) return;
    // a closed terminal should also stop the daemon gracefully
    const kill = (): boolean => child.kill(signal === 'SIGHUP' ? 'SIGTERM' : signal);
    void Promise.resolve(settings.beforeStop?.()).then(kill, kill);
  };
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  for (const signal of signals) process.on(signal, forward);
  return () => {
    for (const signal of signals) process.off(signal, forward);
  };
}

function noteLoggedProblems(home: Home): void {
  const problems = describeLoggedProblems(tryOr(() => readFileSync(home.daemonLog, 'utf8'), ''));
  if (problems.length > 0) note(`The latest problems in ${home.daemonLog}:`);
  for (const problem of problems) note(`  ${problem}`);
}
