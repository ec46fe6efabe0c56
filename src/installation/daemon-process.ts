import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { deadlineIn, within, waitUntil } from '../core/deadline.js';
import { readDetail } from '../core/errors/detail.js';
import { tryOr } from '../core/fallback.js';
import { DAEMON_FLAGS } from '../core/processes/node-flags.js';
import { packageFile } from '../core/package-file.js';
import { isErrorCode, KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import { isPermanent } from '../home/home-contents.js';
import type { HomeLock } from '../home/home-lock.js';
import { MEMORY_KILL } from '../home/killed-daemon.js';
import { hasKilledSince, readMemoryKills } from '../core/processes/memory-kills.js';
import { LIMITS } from '../core/limits.js';
import { ownNode } from '../core/processes/distribution.js';
import type { StatusDocument } from '../protocol/keyspan/operator.js';
import { formatClosingLine, type Leniencies } from '../protocol/keyspan/request-check.js';
import { FLAGS, formatFlag, type DaemonOptions } from '../settings/flags.js';
import { resolvePathVariables } from '../settings/variables.js';
import { DaemonFile } from './daemon-file.js';
import type { TokenOption } from './softhsm/token-option.js';
import { note } from '../terminal/output.js';
import { warnOnce } from '../terminal/warn-once.js';
import type { ExportedBackup } from '../protocol/keyspan/repair-actions.js';
import { addHome, addHomeToMessage } from '../terminal/advised-home.js';

/** The file descriptor on which the daemon reports whether it started. */
const READY_FD = 3;
/** The file descriptor through which the daemon detects that its owning process has exited. */
const LIFELINE_FD = 4;
/** A daemon in the foreground has no lifeline, and writes its findings there instead. */
const CLOSING_FD = LIFELINE_FD;
const POLL_MS = 50;

export interface StartOptions extends DaemonOptions, TokenOption {
  /** how long the start may take, in seconds */
  readonly timeout?: number;
}

/**
 * The shell command that execs the daemon. It disables core dumps, so that neither the daemon nor
 * its children write their memory to a file when they crash. A shell is needed because Node.js
 * cannot set resource limits. Piped core handlers may ignore the limit, so on Linux the dump filter
 * also excludes all memory.
 */
const EXEC_WITHOUT_CORE_DUMPS =
  'ulimit -c 0; { echo 0 > /proc/self/coredump_filter; } 2>/dev/null; exec "$0" "$@"';

/** A daemon started by this process. */
export interface DaemonProcess {
  readonly child: ChildProcess;
  /**
   * resolves to the daemon's status once it is ready; rejects with its error, or with KeyspanConfig
   * if it exited without reporting one
   */
  readonly ready: Promise<StatusDocument>;
  /** the daemon stops when this socket is destroyed or this process exits for any reason */
  readonly lifeline?: Socket;
}

interface ProcessSettings {
  readonly detached: boolean;
  readonly lifeline?: boolean;
  /** further arguments of the daemon, which are not settings */
  readonly args?: readonly string[];
  readonly backupFile?: ExportedBackup | undefined;
  /** the home's lock, which the caller holds until the start has ended */
  readonly lock?: HomeLock | undefined;
}

/**
 * Starts the daemon in a new process and appends its output to the home's log. A detached daemon
 * runs in its own session and outlives this process unless it has a lifeline.
 */
export function startDaemon(
  home: Home,
  options: DaemonOptions,
  settings: ProcessSettings,
): DaemonProcess {
  mkdirSync(home.root, { recursive: true, mode: 0o700 });
  mkdirSync(home.logs, { recursive: true, mode: 0o700 });
  const log = openSync(home.daemonLog, 'a', 0o600);
  try {
    const entry = packageFile('dist/daemon/program.cjs');
    const program = [ownNode(), ...DAEMON_FLAGS, entry, ...daemonArgs(home, options)];
    program.push(...(settings.args ?? []));
    if (settings.lifeline) program.push('--lifeline-fd', String(LIFELINE_FD));
    else if (settings.detached) program.push('--detached');
    else program.push('--closing-fd', String(CLOSING_FD));
    if (settings.backupFile) program.push('--backup-on-stdin');
    const stdin = settings.backupFile ? 'pipe' : 'ignore';
    const hasSecondPipe = settings.lifeline === true || !settings.detached;
    const child = spawn('/bin/sh', ['-c', EXEC_WITHOUT_CORE_DUMPS, ...program], {
      detached: settings.detached,
      // Node.js does not let other child processes inherit our end of a pipe
      stdio: [stdin, log, log, 'pipe', ...(hasSecondPipe ? ['pipe' as const] : [])],
      cwd: home.root,
      env: { ...process.env, ...resolvePathVariables() },
    });
    settings.lock?.shareWithDaemon(child.pid);
    child.stdin?.on('error', () => undefined).end(JSON.stringify(settings.backupFile));
    const ready = readReady(child);
    // callers that await `ready` still see the failure
    ready.catch(() => undefined);
    if (!settings.lifeline) return { child, ready };
    const lifeline = child.stdio[LIFELINE_FD] as Socket;
    // the daemon may exit first
    lifeline.on('error', () => undefined);
    return { child, ready, lifeline };
  } finally {
    closeSync(log);
  }
}

export const startTimeoutMs = ({ timeout }: StartOptions): number =>
  timeout === undefined ? LIMITS.work_answer_timeout_ms : timeout * 1_000;

/**
 * The seed file, if one is given, at a path that the daemon can open.
 * @throws FileError, InputError
 */
export const openSeed = ({ seed }: StartOptions): DaemonFile | undefined =>
  seed === undefined ? undefined : DaemonFile.forInput(seed, LIMITS.seed_file_max_bytes);

/**
 * Refuses to start an ephemeral installation in a persistent home, because it would delete the home
 * when it stops.
 * @throws KeyspanError KeyspanRefused
 */
export async function checkEphemeral(home: Home): Promise<void> {
  if (!(await isPermanent(home))) return;
  throw new KeyspanError(
    'KeyspanRefused',
    `${home.root} contains a persistent installation; choose another home with --home`,
  );
}

/** Waits for the daemon to start. */
export async function startWithin<T>(ready: Promise<T>, timeoutMs: number): Promise<T> {
  const seconds = timeoutMs / 1_000;
  const what = `the start of the cluster within ${seconds} s (use --timeout to wait longer)`;
  return await within(ready, deadlineIn(timeoutMs), what);
}

/** The daemon's command line. */
export function daemonArgs(home: Home, options: DaemonOptions): string[] {
  const flags = FLAGS.flatMap((flag) => formatFlag(flag, options[flag.option]));
  return ['--home', home.root, ...flags, '--ready-fd', String(READY_FD)];
}

/** Waits until the daemon reports its status, or exits without doing so. */
async function readReady(child: ChildProcess): Promise<StatusDocument> {
  const pipe = child.stdio[READY_FD] as Readable;
  const memoryKills = readMemoryKills();
  try {
    const line = await new Promise<string>((resolve, reject) => {
      createInterface({ input: pipe }).once('line', resolve);
      child.once('error', reject);
      child.once('exit', (code, signal) => {
        const how = signal ?? `exit code ${code}`;
        const cause = signal === 'SIGKILL' && hasKilledSince(memoryKills) ? `. ${MEMORY_KILL}` : '';
        const message = `the daemon exited before it was ready (${how})${cause}`;
        // a line written before the exit may still be unread
        setImmediate(() => setImmediate(() => reject(new KeyspanError('KeyspanConfig', message))));
      });
    });
    return parseReady(line);
  } finally {
    pipe.destroy();
  }
}

/** Prints the findings of a daemon in the foreground, and at last its closing line. */
export async function followDaemon(child: ChildProcess): Promise<void> {
  const input = child.stdio[CLOSING_FD] as Readable;
  for await (const line of createInterface({ input: input.on('error', () => undefined) })) {
    const said = tryOr(() => JSON.parse(line) as { text?: string; leniencies?: Leniencies }, null);
    const text = said?.text ?? formatClosingLine(said?.leniencies);
    if (text !== undefined) note(addHome(text));
  }
}

/**
 * Reads the daemon's report of its start, and prints its warnings.
 * @throws KeyspanError the daemon's error
 */
export function parseReady(line: string): StatusDocument {
  const said = JSON.parse(line) as {
    ready?: StatusDocument;
    warnings?: readonly string[];
    failed?: { code?: unknown; message?: unknown; detail?: unknown };
  };
  for (const warning of said.warnings ?? []) warnOnce(addHomeToMessage(warning));
  if (said.ready) return said.ready;
  const { code, message, detail } = said.failed ?? {};
  throw new KeyspanError(
    isErrorCode(code) ? code : 'KeyspanConfig',
    typeof message === 'string' ? message : 'the daemon did not start',
    { detail: readDetail(detail) },
  );
}

/** Stops a daemon gracefully, or by force after `timeoutMs`. */
export async function stopDaemon(
  child: ChildProcess,
  timeoutMs: number = LIMITS.hsm_stop_timeout_ms,
): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  child.kill('SIGTERM');
  // a paused process would not take the signal
  child.kill('SIGCONT');
  try {
    await within(ended, deadlineIn(timeoutMs), "the daemon's exit");
  } catch {
    child.kill('SIGKILL');
    await ended;
  }
}

/**
 * Waits for a process to exit.
 * @returns false if it is still running after `timeoutMs`
 */
export async function waitForExit(pid: number, timeoutMs: number): Promise<boolean> {
  return await waitUntil(() => isGone(pid), { deadline: deadlineIn(timeoutMs), pollMs: POLL_MS });
}

/**
 * Whether a process has exited. Zombies count as exited, because in a container they may never be
 * reaped.
 */
function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
  try {
    return /\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
