import { spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import type { Credentials } from '../client/client.js';
import { KeyspanError } from '../core/errors.js';
import { newHome, type Home } from '../core/home-paths.js';
import { findHome } from '../home/find-home.js';
import { callOperator } from './operator-client.js';
import { ENVIRONMENT, type CallerOptions } from './caller.js';
import { endpointVariables } from './client-variables.js';
import { leaveOtherClients } from './other-home-variables.js';
import { bypassProxy } from './proxy-bypass.js';
import { CALLER_VARIABLES, routeClients } from './routing/client-routing.js';
import type { RoutingOptions } from './routing/service-endpoints.js';
import { credentialVariables, findOuterRole } from './role-variables.js';

const FROM_TERMINAL: ReadonlySet<NodeJS.Signals> = new Set(['SIGINT', 'SIGQUIT']);
const PASSED = [...FROM_TERMINAL, 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * Builds a child environment with an installation's variables, removing any that would override
 * them.
 */
export function environmentWith(
  given: Readonly<Record<string, string>>,
  routing: RoutingOptions = {},
): NodeJS.ProcessEnv {
  const root = given['KEYSPAN_HOME'];
  const clients = root ? leaveOtherClients(newHome(root), process.env) : undefined;
  const env = { ...process.env, ...clients?.variables };
  const { variables, unset } = routeClients(given, routing, env);
  for (const name of [...unset, ...(clients?.unset ?? [])]) delete env[name];
  return { ...env, ...variables };
}

/**
 * Builds the environment for the AWS CLI. Requires a running daemon.
 * @throws KeyspanError KeyspanUsage if `as` names an unknown caller
 */
export async function awsEnvironment({
  home: given,
  as,
}: CallerOptions): Promise<{ endpoint: string; env: NodeJS.ProcessEnv }> {
  const home = findHome(given);
  const status = await callOperator(home, 'Status');
  const endpoint = status.endpoints.aws;
  const env = { ...process.env, ...endpointVariables(status), ...bypassProxy(process.env) };
  // let the AWS CLI resolve credentials in its usual order: access key, profile, ...
  if (as === ENVIRONMENT) return { endpoint, env };
  for (const name of CALLER_VARIABLES) delete env[name];
  const key =
    as === undefined
      ? await readRootKey(home)
      : await callOperator(home, 'IssueCredentials', { principal: as });
  return { endpoint, env: { ...env, ...credentialVariables(key) } };
}

/** Under `--as`, the key `test` is the role, so set-up needs a key of its own. */
async function readRootKey(home: Home): Promise<Credentials> {
  if (await findOuterRole(home)) return await callOperator(home, 'RoleKey', {});
  return (await callOperator(home, 'Credentials')).rootAccessKey;
}

export interface ChildOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** the message when the program does not exist */
  readonly missing: string;
}

/**
 * How a program exited. If a signal killed it, `code` is the exit code that a shell would report.
 */
export interface ExitStatus {
  readonly code: number;
  readonly signal?: NodeJS.Signals;
}

/** Converts a signal to the exit status that a shell would report. */
export const exitStatusForSignal = (signal: NodeJS.Signals): ExitStatus => ({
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
    return (await superviseChild(() => spawn(command, args, { ...options, stdio: 'inherit' })))
      .code;
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', missing, { cause });
  }
}

/**
 * Waits for a child to exit and forwards this process's signals to it, except those that the
 * terminal already sends to both. The child determines the exit code.
 * @throws any error from `start`, or the system error if the program does not exist
 */
export async function superviseChild(
  start: () => ChildProcess | Promise<ChildProcess>,
): Promise<ExitStatus> {
  let child: ChildProcess | undefined;
  const pass = (signal: NodeJS.Signals): void => {
    if (!(FROM_TERMINAL.has(signal) && isInForeground())) child?.kill(signal);
  };
  // install the handlers first, because the child may trigger a signal as soon as it starts
  for (const signal of PASSED) process.on(signal, pass);
  try {
    child = await start();
    return await waitForExit(child);
  } finally {
    for (const signal of PASSED) process.off(signal, pass);
  }
}

/** @throws the system error if the program could not be started */
export function waitForExit(child: ChildProcess): Promise<ExitStatus> {
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) =>
      resolve(code === null ? exitStatusForSignal(signal ?? 'SIGKILL') : { code }),
    );
  });
}

/** Whether Ctrl-C in the terminal reaches this process and its children. */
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
