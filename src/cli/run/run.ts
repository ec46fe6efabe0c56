import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process';
import {
  accessSync,
  constants,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  statSync,
} from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { Option } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import { CHECK_TARGETS } from '../../protocol/keyspan/pkcs11-trace.js';
import { readVariable } from '../../core/system/environment.js';
import type { Home } from '../../core/system/home.js';
import { findCacheInUse } from '../../core/system/module-profile.js';
import { toFileError } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { FLAGS } from '../../settings/flags.js';
import { superviseChild, exitStatusForSignal, environmentWith, type ExitStatus } from '../child.js';
import { isClientTool } from '../cloudhsm-client/layout.js';
import type { Command } from '../command.js';
import { openSeed } from '../daemon-process.js';
import type { RoutingOptions } from '../service-endpoints.js';
import { withRouting } from '../shared-options.js';
import { MACHINE_OPTIONS, withStartOptions } from '../start-options.js';
import { EXIT, getExitCode, printError } from '../terminal/output.js';
import { takeDrillOptions, withDrillOptions, type DrillOptions } from './drill/options.js';
import type { Venue } from './drill/stage.js';
import { EphemeralInstallation, type EphemeralOptions } from './ephemeral-installation.js';
import { reportOnCalls, startCheck, prepareCheck, type CheckOptions } from './pkcs11-report.js';

/**
 * The exit codes that `env`, `timeout` and shells use for their own failures, which leaves all
 * other codes to the command.
 */
const NOT_STARTED = 125;
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;

/** Signals that interrupt startup. */
const INTERRUPTING = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP'] as const;
/** Signals that end a process without a core dump. */
const SIGNALS_WITHOUT_CORE_DUMP: ReadonlySet<string> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGKILL',
]);

export interface RunOptions extends EphemeralOptions, CheckOptions, DrillOptions, RoutingOptions {
  readonly home?: string;
  /** directory for the logs of a failed run */
  readonly keepLogs?: string;
}

/** The command with its arguments. */
type Words = readonly string[];

interface Invocation extends RoutingOptions {
  /** the program that the command's first word names */
  readonly path: string;
  readonly command: Words;
}

/** A signal that arrived before the command started. */
class Interruption extends Error {
  readonly ended: ExitStatus;

  constructor(signal: NodeJS.Signals) {
    super(signal);
    this.ended = exitStatusForSignal(signal);
  }
}

/** `keyspan run`: all arguments after its own options belong to the command. */
export function define(program: Command): void {
  const command = program
    .command('run')
    .description('run a command with a temporary cluster: keyspan run -- npm test')
    .argument('<command...>', 'the command with its arguments, after --')
    .option('--home <path>', 'home of the cluster; by default a temporary folder')
    .option('--keep-logs <dir>', 'copy the logs to a directory if the command fails')
    .addOption(
      new Option(
        '--check <target>',
        'report the PKCS #11 calls that CloudHSM would refuse',
      ).choices(CHECK_TARGETS),
    )
    .option('--check-report <file>', 'also write that report as JSON')
    .option('--check-baseline <file>', 'accept the findings of an earlier --check-report')
    .option(
      '--check-fail',
      'exit with 1 if that report has new findings, or no call reached Keyspan',
    )
    .option(
      '--cloudhsm-client',
      "install AWS's client layout for the cluster in a temporary folder",
    )
    .passThroughOptions();
  withDrillOptions(command);
  // the installation of `run` is always ephemeral
  const flags = FLAGS.filter(({ name }) => name !== 'ephemeral');
  withStartOptions(withRouting(command), flags).handle(({ command: words }: { command: Words }) =>
    // the options before `run` name the caller's own installation, which it leaves alone
    run({ ...command.opts<RunOptions>(), command: words }),
  );
  // they are still parsed, so that the daemon can say why it refuses them
  const refused = MACHINE_OPTIONS.split(' ');
  for (const option of command.options) if (refused.includes(option.name())) option.hideHelp();
}

/**
 * Runs a command with a temporary installation, which stops when the command exits.
 * @returns the command's exit code; if a signal killed the command, it also kills this process
 */
async function run(options: RunOptions & { readonly command: Words }): Promise<number> {
  const { code, signal } = await runToEnd(options).catch(toExitStatus);
  if (signal !== undefined && SIGNALS_WITHOUT_CORE_DUMP.has(signal))
    process.kill(process.pid, signal);
  return code;
}

async function runToEnd(given: RunOptions & { readonly command: Words }): Promise<ExitStatus> {
  const [drilling, options] = takeDrillOptions(given);
  const {
    command,
    home,
    keepLogs,
    check,
    checkReport,
    checkFail,
    checkBaseline,
    perService,
    except,
    with: extras,
    ...start
  } = options;
  const checking = prepareCheck({ check, checkReport, checkFail, checkBaseline });
  offerCachedUtil();
  const [name = ''] = command;
  // the client's tools will be on the PATH only once it is installed
  const path = start.cloudhsmClient && isClientTool(name) ? name : findProgram(name);
  if (typeof path !== 'string') return path;
  const logs = keepLogs === undefined ? undefined : directoryFor(keepLogs);
  // reading a pipe can block, so signals must still end this process
  using seed = openSeed(start);
  using _signals = holdSignals();
  const invocation = { path, command, perService, except, with: extras };
  if (drilling.drill) {
    const settings = { ...start, ...(seed && { seed: seed.path }), faults: true };
    return await drill(drilling, { command, logs }, () => openVenue(home, settings, invocation));
  }
  await using installation = await EphemeralInstallation.prepare(home);
  const ended = await runOn(installation, invocation, async () => {
    await installation.start(start, seed);
    await startCheck(installation.home, checking);
  })
    .then((status) => reportOnCalls(installation, checking, status))
    .catch(toExitStatus);
  if (ended.code !== 0 && logs !== undefined) copyLogs(installation.home, logs);
  return ended;
}

async function runOn(
  installation: EphemeralInstallation,
  invocation: Invocation,
  start: () => Promise<unknown>,
): Promise<ExitStatus> {
  return await superviseChild(async () => {
    const launch = await prepareLaunch(installation, invocation, start);
    return launch({ stdio: 'inherit' });
  });
}

/**
 * Starts the installation.
 * @returns a function that starts the command with the installation's variables
 */
async function prepareLaunch(
  installation: EphemeralInstallation,
  { path, command: [argv0, ...args], ...routing }: Invocation,
  start: () => Promise<unknown>,
): Promise<(options: SpawnOptions, variables?: NodeJS.ProcessEnv) => ChildProcess> {
  const starting = start().then(() => installation.variables());
  const env = environmentWith(await unlessInterrupted(starting), routing);
  // the new PATH may start with Keyspan's softhsm2-util
  const program = argv0 === 'softhsm2-util' ? argv0 : path;
  return (options, variables) =>
    spawn(program, args, { ...options, argv0, env: { ...env, ...variables } });
}

/** Starts an installation for the runs of a drill. */
async function openVenue(
  home: string | undefined,
  settings: EphemeralOptions,
  invocation: Invocation,
): Promise<Venue> {
  const installation = await EphemeralInstallation.prepare(home);
  try {
    const launch = await prepareLaunch(installation, invocation, () =>
      installation.start(settings),
    );
    return { home: installation.home, launch, [Symbol.asyncDispose]: () => installation.stop() };
  } catch (error) {
    await installation.stop();
    throw error;
  }
}

/** The command has no terminal here, so a signal stops the drill instead of being passed on. */
async function drill(
  options: DrillOptions,
  { command, logs }: { readonly command: Words; readonly logs: string | undefined },
  open: () => Promise<Venue>,
): Promise<ExitStatus> {
  const stopping = new AbortController();
  using _signals = holdSignals((name) => stopping.abort(new Interruption(name)));
  const failed = (home: Home, name: string): void => {
    if (logs !== undefined) copyLogs(home, directoryFor(join(logs, name)));
  };
  const { runDrill } = await import('./drill/drill.js');
  return await runDrill({ ...options, command, open, failed, signal: stopping.signal });
}

/** Adds the `softhsm2-util` of an uninstalled copy to the PATH of this process and its children. */
function offerCachedUtil(): void {
  const cache = findCacheInUse();
  const path = readVariable('PATH');
  if (cache && path !== undefined) process.env['PATH'] = `${path}${delimiter}${cache.programs}`;
}

/** Ignores signals until disposed, because exiting on one would leave the installation behind. */
function holdSignals(hold: (signal: NodeJS.Signals) => void = () => undefined): Disposable {
  for (const signal of INTERRUPTING) process.on(signal, hold);
  return {
    [Symbol.dispose]: () => {
      for (const signal of INTERRUPTING) process.off(signal, hold);
    },
  };
}

/** @throws Interruption */
async function unlessInterrupted<T>(work: Promise<T>): Promise<T> {
  let reject: (reason: Interruption) => void = () => undefined;
  const interrupt = (signal: NodeJS.Signals): void => reject(new Interruption(signal));
  const interrupted = new Promise<never>((_, refuse) => (reject = refuse));
  for (const signal of INTERRUPTING) process.on(signal, interrupt);
  try {
    return await Promise.race([work, interrupted]);
  } finally {
    // the work is abandoned and fails when the daemon stops
    work.catch(() => undefined);
    for (const signal of INTERRUPTING) process.off(signal, interrupt);
  }
}

/** Converts an error that kept the command from starting into this process's exit status. */
function toExitStatus(error: unknown): ExitStatus {
  if (error instanceof Interruption) return error.ended;
  const { syscall, path, code } = error as NodeJS.ErrnoException;
  if (syscall?.startsWith('spawn')) {
    const reason = code === 'ENOENT' ? 'its interpreter is missing' : code;
    return fail(NOT_EXECUTABLE, line`${path ?? ''} cannot be run: ${reason ?? ''}`);
  }
  printError(error);
  return { code: getExitCode(error) === EXIT.usage ? EXIT.usage : NOT_STARTED };
}

function fail(code: number, message: string): ExitStatus {
  printError(new KeyspanError('KeyspanUsage', message));
  return { code };
}

/**
 * Finds the program before the cluster starts. Like a shell, it skips PATH entries that cannot be
 * searched.
 * @returns its path, or how this process ends without it
 */
function findProgram(program: string): string | ExitStatus {
  const folders = (readVariable('PATH') ?? '/usr/bin:/bin').split(delimiter);
  const isPath = program.includes('/');
  const places = isPath ? [program] : folders.map((folder) => resolve(folder, program));
  const files = places.filter((path) => mayBeFile(path, { ifDenied: isPath }));
  if (program === '' || files.length === 0) {
    const where = isPath ? '' : ' on the PATH';
    return fail(NOT_FOUND, line`There is no program ${program}${where}.`);
  }
  const found = files.find(isExecutable);
  return found ?? fail(NOT_EXECUTABLE, line`${files[0] ?? ''} is not executable.`);
}

function mayBeFile(path: string, { ifDenied }: { readonly ifDenied: boolean }): boolean {
  try {
    return statSync(path).isFile();
  } catch (error) {
    return ifDenied && (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Creates the log directory up front, so that no cluster is started in vain.
 * @throws KeyspanError KeyspanUsage
 */
function directoryFor(path: string): string {
  try {
    mkdirSync(path, { recursive: true });
    accessSync(path, constants.W_OK | constants.X_OK);
    return resolve(path);
  } catch (cause) {
    const reason = toFileError(cause, path, 'written')?.reason ?? '';
    const message = line`The logs cannot be kept in ${path}: ${reason}`;
    throw new KeyspanError('KeyspanUsage', message, { cause });
  }
}

/** Copies the logs of the daemon and all HSMs, and the audit logs. */
function copyLogs({ logs, audit }: Home, directory: string): void {
  try {
    for (const folder of [logs, audit].filter((path) => existsSync(path))) {
      for (const name of readdirSync(folder))
        copyFileSync(join(folder, name), join(directory, name));
    }
  } catch (error) {
    // only report the error, and keep the command's exit code
    printError(error);
  }
}
