import { existsSync } from 'node:fs';
import { deadlineIn, pause, waitUntil } from '../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { type Home } from '../core/home-paths.js';
import {
  listOuterCommands,
  register,
  reportUnreadableFolders,
  isBeingStarted,
  type OuterCommand,
} from '../home/run-state/run-folder.js';
import { LIMITS } from '../core/limits.js';
import { BoundedMap } from '../core/memo.js';
import type { HsmSessionAction } from '../protocol/hsm/session.js';
import type {
  OPERATOR_ACTIONS,
  OperatorAction,
  OperatorResults,
} from '../protocol/keyspan/operator.js';
import type { JsonParams } from '../protocol/action.js';
import type { Exact, Json } from '../protocol/schema.js';
import { findHolder } from '../home/lock-file.js';
import { requireOwnVersion } from './daemon-version.js';
import { awaitSockets, exchange, explain, send } from './operator-transport.js';

export type OperatorRequest<A extends OperatorAction> = JsonParams<(typeof OPERATOR_ACTIONS)[A]>;
/** Only the results of HSM users' actions contain bytes. */
export type OperatorResult<A extends OperatorAction> = A extends HsmSessionAction
  ? Json<OperatorResults[A]>
  : OperatorResults[A];

/** The actions that need no parameters. */
type BareAction = {
  [A in OperatorAction]: {} extends OperatorRequest<A> ? A : never;
}[OperatorAction];

/**
 * Calls a home's daemon through its unix socket.
 * @throws ServiceError if the daemon rejects the request; KeyspanError (KeyspanNotRunning,
 * KeyspanConnection, KeyspanDeadlineExceeded) if it does not respond, or KeyspanRefused if it has
 * another version
 */
export function callOperator<A extends BareAction>(
  home: Home,
  action: A,
): Promise<OperatorResult<A>>;
export function callOperator<A extends OperatorAction, P extends OperatorRequest<A>>(
  home: Home,
  action: A,
  params: Exact<P, OperatorRequest<A>>,
  timeoutMs?: number,
): Promise<OperatorResult<A>>;
export async function callOperator(
  home: Home,
  action: OperatorAction,
  params: unknown = {},
  timeoutMs: number = LIMITS.operator_timeout_ms,
): Promise<unknown> {
  const current = await approach(home);
  await requireOwnVersion(current, timeoutMs);
  return await send(current, action, params, timeoutMs);
}

/** What `status`, `doctor`, `logs`, `down` and `restart` need of a daemon of any release. */
type LastingAction = 'Status' | 'StartSettings' | 'TokenDefault' | 'Shutdown';

/** Like `callOperator`, but accepts a daemon of another version. */
export async function callAnyVersion<A extends LastingAction>(
  home: Home,
  action: A,
  timeoutMs: number = LIMITS.operator_timeout_ms,
): Promise<OperatorResults[A]> {
  return (await send(await approach(home), action, {}, timeoutMs)) as OperatorResults[A];
}

/** @returns the home with the sockets' current paths, once a request may be sent to it */
async function approach(home: Home): Promise<Home> {
  await awaitReplacement(home);
  const current = await awaitSockets(home);
  await recordForOuterCommands(current);
  return current;
}

const POLL_MS = 50;

/**
 * A script that runs `keyspan up &` inside a check may take the check's installation for its own,
 * and stop waiting too early. The holder of the home's lock must not wait, because that `up` is
 * waiting for it.
 */
async function awaitReplacement(home: Home): Promise<void> {
  const deadline = deadlineIn(LIMITS.work_answer_timeout_ms);
  const mayGoOn = (): boolean =>
    !isBeingStarted(home.root) || findHolder(home)?.pid === process.pid;
  await waitUntil(mayGoOn, { deadline, pollMs: POLL_MS });
}

/** by the root of each home that this process has used */
const recorded = new BoundedMap<Promise<unknown>>(LIMITS.records_max);

/**
 * Lets the surrounding checks see an installation that was already running. Those that start inside
 * them begin their records by themselves.
 */
async function recordForOuterCommands(home: Home): Promise<void> {
  const start = ({ plan }: OuterCommand): Promise<unknown> =>
    send(home, 'RecordStart', plan, LIMITS.operator_timeout_ms).catch((error: unknown) => {
      if (!isDaemonGone(error)) register(plan.folder, { home: home.root });
    });
  await recorded.getOrInsertComputed(home.root, () => {
    if (existsSync(home.operatorSocket)) reportUnreadableFolders();
    return Promise.all(listOuterCommands().map(start));
  });
}

/**
 * Like `callOperator`, but for actions whose duration grows with the number of keys. It waits
 * as long as the daemon responds to status requests.
 */
export async function callLongRunning<A extends OperatorAction, P extends OperatorRequest<A>>(
  home: Home,
  action: A,
  params: Exact<P, OperatorRequest<A>>,
  probeMs: number = LIMITS.operator_probe_interval_ms,
): Promise<OperatorResult<A>> {
  const ended = new AbortController();
  const work = callOperator<A, P>(home, action, params, LIMITS.operator_long_timeout_ms);
  try {
    return await Promise.race([work, rejectWhenUnresponsive(home, probeMs, ended.signal)]);
  } finally {
    ended.abort();
    // if the daemon is gone, the outcome no longer matters
    work.catch(() => undefined);
  }
}

/** Sends a request whose open connection shows the daemon that this process is alive. */
export function keepCallOpen<A extends OperatorAction>(
  home: Home,
  action: A,
  params: OperatorRequest<A>,
  signal: AbortSignal,
): void {
  const message = { method: 'POST', body: JSON.stringify(params), signal };
  void awaitSockets(home)
    .then(({ operatorSocket }) => exchange(operatorSocket, `/v1/${action}`, message))
    // if the daemon is gone, the next ordinary call reports it
    .catch(() => undefined);
}

/** Rejects once the daemon stops responding. */
async function rejectWhenUnresponsive(
  home: Home,
  probeMs: number,
  ended: AbortSignal,
): Promise<never> {
  for (;;) {
    await pause(probeMs, ended);
    // nobody sees this error, because the call has already finished
    if (ended.aborted) throw new KeyspanError('KeyspanConnection');
    await callOperator(home, 'Status');
  }
}

/** The daemon's status; undefined when none is running. */
export const findStatus = (home: Home): Promise<OperatorResults['Status'] | undefined> =>
  callOperator(home, 'Status').catch(ignoreStopped);

/** Like `findStatus`, but accepts a daemon of another version. */
export const findAnyStatus = (home: Home): Promise<OperatorResults['Status'] | undefined> =>
  callAnyVersion(home, 'Status').catch(ignoreStopped);

function ignoreStopped(error: unknown): undefined {
  if (isKeyspanError(error, 'KeyspanNotRunning')) return undefined;
  throw error;
}

/**
 * Waits briefly until a running daemon has written its pending audit records. Unlike
 * `callOperator`, it does not put the installation under the surrounding checks.
 * @returns false if the daemon did not answer in time
 */
export async function awaitAuditLog(home: Home): Promise<boolean> {
  try {
    await send(home, 'AuditHead', {}, LIMITS.operator_audit_wait_ms);
    return true;
  } catch (error) {
    // the files can be read even if the daemon has stopped, is starting, or cannot be reached
    return !isKeyspanError(error, 'KeyspanDeadlineExceeded');
  }
}

/** Whether a call failed because the daemon had stopped, or stopped during the call. */
export const isDaemonGone = (error: unknown): boolean =>
  isKeyspanError(error) &&
  (error.code === 'KeyspanNotRunning' || error.detail?.kind === 'connection-cut');

/**
 * Fetches the daemon's metrics in Prometheus's text format.
 * @throws the same errors as `callOperator`
 */
export async function fetchMetrics(given: Home): Promise<string> {
  const home = await awaitSockets(given);
  const timeoutMs = LIMITS.operator_timeout_ms;
  await requireOwnVersion(home, timeoutMs);
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const message = { method: 'GET', body: '', signal };
    const { status, body } = await exchange(home.operatorSocket, '/metrics', message);
    if (status === 200) return body;
  } catch (error) {
    throw explain(error, { home, action: 'metrics', ...(signal.aborted && { timeoutMs }) });
  }
  throw new KeyspanError('KeyspanConnection', 'the daemon could not collect its metrics');
}
