// Runs a command with a temporary installation, for `keyspan run`, `check` and `drill`.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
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
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome, type Home } from '../../core/system/home.js';
import { listInheritedDescriptors } from '../../core/system/inherited-descriptors.js';
import { findProcesses } from '../../core/system/marked-processes.js';
import { findCacheInUse } from '../../core/system/module-profile.js';
import { toFileError } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import {
  superviseChild,
  exitStatusForSignal,
  environmentWith,
  type ExitStatus,
} from '../../installation/child.js';
import { isClientTool } from '../../cloudhsm-client/layout.js';
import { installTemporaryClient } from '../../cloudhsm-client/temporary-client.js';
import { openSeed } from '../../installation/daemon-process.js';
import { redirectVariables } from '../../installation/native/redirect-variables.js';
import type { RoutingOptions } from '../../installation/service-endpoints.js';
import {
  keepAwsVariables,
  keepOwnToken,
  TOKEN_IS_ELSEWHERE,
  warnOfAwsVariables,
} from '../../installation/softhsm/side-effects.js';
import { EXIT, getExitCode, note, printError } from '../../terminal/output.js';
import { startCheck, takeCheckOptions, type CheckOptions } from '../../reports/check/check.js';
import type { Launch } from '../../faults/drill/command-run.js';
import type { DrillOptions } from '../../faults/drill/drill-options.js';
import { takeDrillOptions } from './drill-options.js';
import type { Venue } from '../../faults/drill/stage.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../../installation/ephemeral-installation.js';
import { reportOnCalls } from '../../reports/pkcs11-report.js';
import { addProjectSettings } from '../../installation/project-settings.js';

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

/** The command line loads this file before it uses any stream. */
const INHERITED = listInheritedDescriptors();
/** In the variable that defeats Go's cache, it also marks the command's processes. */
const RUN_MARK = `keyspanrun=${randomUUID()}`;

export interface RunOptions extends EphemeralOptions, CheckOptions, DrillOptions, RoutingOptions {
  readonly home?: string;
  /** directory for the logs of a failed run */
  readonly keepLogs?: string;
  /** adds `--softhsm` if this machine allows it, unless that option was decided */
  readonly watchesSoftHsm?: boolean;
  /** leaves the job's own AWS variables as they are */
  readonly keepAws?: boolean | undefined;
}

/** The command with its arguments. */
export type Words = readonly string[];

interface Invocation extends RoutingOptions {
  /** the program that the command's first word names */
  readonly path: string;
  readonly command: Words;
  readonly keepAws: boolean | undefined;
  /** whether the user has asked for `--softhsm`, and so may expect nothing else to change */
  readonly isForSoftHsm: boolean;
}

/** A signal that arrived before the command started. */
class Interruption extends Error {
  readonly ended: ExitStatus;

  constructor(signal: NodeJS.Signals) {
    super(signal);
    this.ended = exitStatusForSignal(signal);
  }
}

/**
 * Runs a command with a temporary installation, which stops when the command exits.
 * @returns the command's exit code; if a signal killed the command, it also kills this process
 */
export async function run(options: RunOptions & { readonly command: Words }): Promise<number> {
  const { code, signal } = await runToEnd(options).catch(toExitStatus);
  if (signal !== undefined && SIGNALS_WITHOUT_CORE_DUMP.has(signal))
    process.kill(process.pid, signal);
  return code;
}

async function runToEnd(given: RunOptions & { readonly command: Words }): Promise<ExitStatus> {
  const [drilling, others] = takeDrillOptions(given);
  const [checking, options] = takeCheckOptions(others);
  const {
    command,
    home,
    keepLogs,
    watchesSoftHsm,
    keepAws,
    perService,
    except,
    with: extras,
    ...start
  } = await addProjectSettings(options, options.home);
  offerCachedUtil();
  const [name = ''] = command;
  // the client's tools will be on the PATH only once it is installed
  const path = start.cloudhsm && isClientTool(name) ? name : findProgram(name);
  if (typeof path !== 'string') return path;
  if (keepAws && perService) {
    throw new KeyspanError('KeyspanUsage', '--keep-aws cannot be combined with --per-service.');
  }
  const isForSoftHsm = start.softhsm ?? !watchesSoftHsm;
  if (watchesSoftHsm && start.cluster !== false) start.softhsm ??= await canRedirect();
  const logs = keepLogs === undefined ? undefined : directoryFor(keepLogs);
  // reading a pipe can block, so signals must still end this process
  using seed = openSeed(start);
  using _signals = holdSignals();
  const invocation = { path, command, keepAws, isForSoftHsm, perService, except, with: extras };
  if (drilling.drill) {
    const settings = { ...start, ...(seed && { seed: seed.path }), faults: true };
    return await drill(drilling, { command, logs }, () => openVenue(home, settings, invocation));
  }
  await using installation = await EphemeralInstallation.prepare(home);
  const ended = await runOn(installation, invocation, async () => {
    await installation.start(start, seed);
    await startCheck(installation.home, checking);
  })
    .then((status) => {
      installation.wake();
      const left = checking.check ? [...findProcesses(RUN_MARK).values()] : [];
      return reportOnCalls(installation, checking, { ended: status, left });
    })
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
    return launch({ stdio: ['inherit', 'inherit', 'inherit'] }, {});
  });
}

/**
 * Starts the installation.
 * @returns a function that starts the command with the installation's variables
 */
async function prepareLaunch(
  installation: EphemeralInstallation,
  { path, command: [argv0, ...args], keepAws, isForSoftHsm, ...routing }: Invocation,
  start: () => Promise<unknown>,
): Promise<Launch> {
  const starting = start().then(async () => {
    const added = await installation.variables();
    const client = await installTemporaryClient(installation, { ...process.env, ...added });
    return { ...added, ...client };
  });
  const own = environmentWith(await unlessInterrupted(starting), routing);
  const routed = keepAws ? keepAwsVariables(own) : own;
  const { env, warnings: others } = installation.isRedirecting
    ? keepOwnToken(routed, { hasClient: installation.clientPrefix !== undefined })
    : { env: routed, warnings: [] };
  for (const warning of others) warnOnce(warning);
  if (isForSoftHsm && installation.isRedirecting) {
    warnOnce(warnOfAwsVariables(env));
    if (installation.hasTokens) warnOnce(TOKEN_IS_ELSEWHERE);
  }
  // the new PATH may start with Keyspan's softhsm2-util
  const program = argv0 === 'softhsm2-util' ? argv0 : path;
  return (options, variables) =>
    spawn(program, args, {
      ...options,
      stdio: [...options.stdio, ...passDescriptors()],
      argv0,
      env: { ...env, ...defeatGoCache(env), ...variables },
    });
}

/** The entries of `stdio` from 3 on, which give each inherited descriptor its own number. */
const passDescriptors = (): (number | 'ignore')[] =>
  Array.from({ length: Math.max(2, ...INHERITED) - 2 }, (_, i) =>
    INHERITED.includes(i + 3) ? i + 3 : 'ignore',
  );

const warnings = new Set<string>();

/** A drill may start several installations. */
function warnOnce(warning: string | undefined): void {
  if (warning === undefined || warnings.has(warning)) return;
  warnings.add(warning);
  note(warning);
}

let launches = 0;

/**
 * `go test` reuses a result unless GODEBUG has changed, and Go ignores settings that it does not
 * know. `-count=1` in GOFLAGS would hide those of `go env -w`, and break `go build $(GOFLAGS)`.
 */
const defeatGoCache = ({ GODEBUG }: NodeJS.ProcessEnv): NodeJS.ProcessEnv => ({
  GODEBUG: [GODEBUG, `${RUN_MARK}-${++launches}`].filter(Boolean).join(),
});

async function canRedirect(): Promise<boolean> {
  try {
    await redirectVariables(findHome());
    return true;
  } catch (error) {
    if (!(error instanceof KeyspanError)) throw error;
    note(`Warning: programs that load SoftHSM2 will not be seen. ${error.message}`);
    return false;
  }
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
    const { home: own, isRedirecting } = installation;
    const [wake, stop] = [() => installation.wake(), () => installation.stop()];
    return { home: own, launch, isRedirecting, wake, [Symbol.asyncDispose]: stop };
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
  const keepLogs = (home: Home, name: string): string | undefined => {
    const folder = logs === undefined ? undefined : directoryFor(join(logs, name));
    if (folder !== undefined) copyLogs(home, folder);
    return folder;
  };
  const { runDrill } = await import('../../faults/drill/drill.js');
  return await runDrill({ ...options, command, open, keepLogs, signal: stopping.signal });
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
