import { spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { KeyspanError } from '../core/errors.js';
import { findHome } from '../core/system/home.js';
import { callAdmin } from './admin-client.js';
import { ENVIRONMENT, type CallerOptions } from './caller.js';
import {
  CALLER_VARIABLES,
  credentialVariables,
  endpointVariables,
  LEFTOVER_VARIABLES,
} from './commands/env.js';

const FROM_TERMINAL: ReadonlySet<NodeJS.Signals> = new Set(['SIGINT', 'SIGQUIT']);
const PASSED = [...FROM_TERMINAL, 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/** The environment for programs that use an installation by its variables, and nothing else. */
export function environmentWith(variables: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  const env = { ...process.env };
  for (const name of LEFTOVER_VARIABLES) delete env[name];
  return { ...env, ...variables };
}

/**
 * The environment for the AWS CLI; needs a running daemon.
 * @throws KeyspanError KeyspanUsage when `as` names no known caller
 */
export async function awsEnvironment({
  home: given,
  as,
}: CallerOptions): Promise<{ endpoint: string; env: NodeJS.ProcessEnv }> {
  const home = findHome(given);
  const status = await callAdmin(home, 'Status');
  const endpoint = status.endpoints.aws;
  const env = { ...process.env, ...endpointVariables(status) };
  // the AWS CLI finds the caller itself, in its own order: an access key, a profile, ...
  if (as === ENVIRONMENT) return { endpoint, env };
  for (const name of CALLER_VARIABLES) delete env[name];
  const key =
    as === undefined
      ? (await callAdmin(home, 'Credentials')).rootAccessKey
      : await callAdmin(home, 'IssueCredentials', { principal: as });
  return { endpoint, env: { ...env, ...credentialVariables(key) } };
}

export interface ChildOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** the message when the program does not exist */
  readonly missing: string;
}

/** How a program ended: with an exit code, or by a signal, for which shells have the code too. */
export interface Ended {
  readonly code: number;
  readonly signal?: NodeJS.Signals;
}

/** How shells report the end by a signal. */
export const endedBy = (signal: NodeJS.Signals): Ended => ({
  code: 128 + constants.signals[signal],
  signal,
});

/**
 * Runs another program with this process's standard streams.
 * @returns its exit code
 * @throws KeyspanError KeyspanConfig when the program does not exist
 */
export async function runChild(
  command: string,
  args: readonly string[],
  { missing, ...options }: ChildOptions,
): Promise<number> {
  try {
    return (await attend(() => spawn(command, args, { ...options, stdio: 'inherit' }))).code;
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', missing, { cause });
  }
}

/**
 * Waits for the end of a child, and passes the signals that this process gets on to it, except
 * those that a terminal sends to both. The child decides on the exit code.
 * @throws what `start` throws, and the system's error when there is no such program
 */
export async function attend(start: () => ChildProcess | Promise<ChildProcess>): Promise<Ended> {
  let child: ChildProcess | undefined;
  const pass = (signal: NodeJS.Signals): void => {
    if (!(FROM_TERMINAL.has(signal) && isInForeground())) child?.kill(signal);
  };
  // the child may cause a signal as soon as it runs
  for (const signal of PASSED) process.on(signal, pass);
  try {
    child = await start();
    return await endOf(child);
  } finally {
    for (const signal of PASSED) process.off(signal, pass);
  }
}

function endOf(child: ChildProcess): Promise<Ended> {
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) =>
      resolve(code === null ? endedBy(signal ?? 'SIGKILL') : { code }),
    );
  });
}

/** Whether Ctrl-C of the terminal reaches this process and its children. */
function isInForeground(): boolean {
  try {
    const stat = readFileSync('/proc/self/stat', 'utf8');
    // after the name: state, parent, group, session, terminal, and the terminal's foreground group
    const [, , group, , , foreground] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return group === foreground;
  } catch {
    return process.stdin.isTTY || process.stdout.isTTY || process.stderr.isTTY;
  }
}
