import { accessSync, constants, existsSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { readServiceError } from '../client/service-error.js';
import { deadlineIn, pause, waitUntil } from '../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { attachDetail, readDetail, withKind } from '../core/errors/detail.js';
import { errorWithRemedy } from '../core/errors/remedy.js';
import { timedOut } from '../core/errors/timeout.js';
import { type Home } from '../core/home-paths.js';
import { findService, suggestStart } from '../home/service.js';
import {
  listOuterCommands,
  register,
  reportUnreadableFolders,
  isBeingStarted,
  type OuterCommand,
} from '../home/run-state/run-folder.js';
import { LIMITS } from '../core/limits.js';
import { formatSender, SENDER_HEADER } from '../core/processes/sender.js';
import { BoundedMap } from '../core/memo.js';
import { isSuspended } from '../core/processes/process-identity.js';
import type { HsmSessionAction } from '../protocol/hsm/session.js';
import type {
  OPERATOR_ACTIONS,
  OperatorAction,
  OperatorResults,
} from '../protocol/keyspan/operator.js';
import type { JsonParams } from '../protocol/action.js';
import type { Exact, Json } from '../protocol/schema.js';
import { findOriginalHome } from '../home/find-home.js';
import { findDaemon } from '../home/home-processes.js';
import { findHolder } from '../home/lock-file.js';

export type OperatorRequest<A extends OperatorAction> = JsonParams<(typeof OPERATOR_ACTIONS)[A]>;
/** Only the results of HSM users' actions contain bytes. */
export type OperatorResult<A extends OperatorAction> = A extends HsmSessionAction
  ? Json<OperatorResults[A]>
  : OperatorResults[A];

/** The actions that need no parameters. */
type BareAction = {
  [A in OperatorAction]: {} extends OperatorRequest<A> ? A : never;
}[OperatorAction];

/** System error codes that mean no daemon is listening. */
const NOT_LISTENING_CODES = new Set(['ENOENT', 'ECONNREFUSED', 'ENOTSOCK']);
const CUT_CODES = new Set(['ECONNRESET', 'EPIPE']);
const CUT = 'the daemon closed the connection before it responded; it may have stopped or crashed';

/** A test may replace the module's function later, as nock and msw do. */
const sendRequest = request;

let tellSuspension: ((text: string) => void) | undefined;

/** Lets a command say, once, that it is waiting for a suspended daemon. Libraries stay silent. */
export function reportSuspension(tell: (text: string) => void): void {
  tellSuspension = tell;
}

function checkSuspension(home: Home): void {
  const pid = tellSuspension && findDaemon(home)?.pid;
  if (pid === undefined || !isSuspended(pid)) return;
  tellSuspension?.(`Waiting for the daemon, which is suspended. To resume it: kill -CONT ${pid}`);
  tellSuspension = undefined;
}

/**
 * Calls a home's daemon through its unix socket.
 * @throws ServiceError if the daemon rejects the request; KeyspanError (KeyspanNotRunning,
 * KeyspanConnection, KeyspanDeadlineExceeded) if it does not respond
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
  await awaitReplacement(home);
  const current = await awaitSockets(home);
  await recordForOuterCommands(current);
  return await send(current, action, params, timeoutMs);
}

const POLL_MS = 50;

/**
 * Gives a running daemon a moment to create its sockets again if they have vanished.
 * @returns the home with the sockets' current paths
 */
export async function awaitSockets(given: Home): Promise<Home> {
  const deadline = deadlineIn(LIMITS.socket_return_timeout_ms);
  let home = given;
  const isSettled = (): boolean => existsSync(home.runtime) || !findDaemon(home);
  const isSettledNow = (): boolean => {
    home = findOriginalHome(home.root);
    return isSettled();
  };
  if (!isSettled()) await waitUntil(isSettledNow, { deadline, pollMs: POLL_MS });
  return home;
}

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
  await recorded.getOrCreate(home.root, () => {
    if (existsSync(home.operatorSocket)) reportUnreadableFolders();
    return Promise.all(listOuterCommands().map(start));
  });
}

async function send(
  home: Home,
  action: OperatorAction,
  params: unknown,
  timeoutMs: number,
): Promise<unknown> {
  const signal = AbortSignal.timeout(timeoutMs);
  const watch =
    tellSuspension &&
    setInterval(checkSuspension, LIMITS.operator_suspension_check_ms, home).unref();
  try {
    const message = { method: 'POST', body: JSON.stringify(params), signal };
    const { status, body } = await exchange(home.operatorSocket, `/v1/${action}`, message);
    const answer = JSON.parse(body) as { error?: { detail?: unknown } };
    if (status === 200) return answer;
    const refusal = readServiceError(answer.error);
    attachDetail(refusal, readDetail(answer.error?.detail));
    throw refusal;
  } catch (error) {
    throw explain(error, { home, action, ...(signal.aborted && { timeoutMs }) });
  } finally {
    clearInterval(watch);
  }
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
export async function findStatus(home: Home): Promise<OperatorResults['Status'] | undefined> {
  try {
    return await callOperator(home, 'Status');
  } catch (error) {
    if (error instanceof KeyspanError && error.code === 'KeyspanNotRunning') return undefined;
    throw error;
  }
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

/**
 * Explains why a daemon that may be running cannot be reached: the home belongs to another user, or
 * the sockets were deleted and have not come back, as with a daemon of 0.9.0 or earlier.
 */
export function whyUnreachable(home: Home): string | undefined {
  if (isInaccessible(home.root)) return `This user has no access to ${home.root}.`;
  if (existsSync(home.runtime)) return undefined;
  const running = findDaemon(home);
  if (!running) return undefined;
  const what = `process ${running.pid} is the daemon of ${home.root}, but its sockets are gone`;
  return `${what}: ${home.runtime} was removed. Stop it with \`keyspan down\`, and start it again.`;
}

function isInaccessible(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

async function exchange(
  socketPath: string,
  path: string,
  message: { method: string; body: string; signal: AbortSignal },
): Promise<{ status: number; body: string }> {
  const { method, body: sent, signal } = message;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = {
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(sent),
      [SENDER_HEADER]: formatSender(process.pid),
    };
    // an empty server name saves the milliseconds Node would spend checking whether the host is an
    // IP address
    const to = { socketPath, servername: '', path };
    const options = { ...to, method, headers, agent: false as const };
    sendRequest({ ...options, signal }, resolve)
      .once('error', reject)
      .end(sent);
  });
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
  return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString('utf8') };
}

/** @param context.timeoutMs present if the call ran out of time */
function explain(
  cause: unknown,
  context: { home: Home; action: OperatorAction | 'metrics'; timeoutMs?: number },
): unknown {
  const { home, action, timeoutMs } = context;
  if (timeoutMs !== undefined) {
    const what = `the daemon did not respond to ${action}`;
    return timedOut('KeyspanDeadlineExceeded', { what, limitMs: timeoutMs, cause });
  }
  const code = (cause as { code?: unknown }).code;
  if (typeof code === 'string' && CUT_CODES.has(code))
    return new KeyspanError('KeyspanConnection', CUT, { cause, ...withKind('connection-cut') });
  if (typeof code !== 'string' || !('syscall' in (cause as object))) {
    if (!(cause instanceof SyntaxError)) return cause;
    return new KeyspanError('KeyspanConnection', "the daemon's response is not valid JSON", {
      cause,
    });
  }
  if (NOT_LISTENING_CODES.has(code)) {
    const obstacle = whyUnreachable(home);
    if (obstacle) return new KeyspanError('KeyspanConnection', obstacle, { cause });
    const problem = `no daemon is running for ${home.root};`;
    const remedy = `start it with: ${suggestStart(home)}`;
    if (findService(home) === undefined) {
      return errorWithRemedy('KeyspanNotRunning', { problem, remedy, cause });
    }
    const options = { cause, ...withKind('stopped-service') };
    return new KeyspanError('KeyspanNotRunning', `${problem} ${remedy}`, options);
  }
  return new KeyspanError(
    'KeyspanConnection',
    `could not communicate over the daemon's socket: ${code}`,
    { cause },
  );
}
