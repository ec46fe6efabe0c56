// One request over a home's operator socket, and the reasons why it can fail.
import { accessSync, constants, existsSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { readServiceError } from '../client/service-error.js';
import { deadlineIn, waitUntil } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { attachDetail, readDetail, withKind } from '../core/errors/detail.js';
import { errorWithRemedy } from '../core/errors/remedy.js';
import { timedOut } from '../core/errors/timeout.js';
import type { Home } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { isSuspended } from '../core/processes/process-identity.js';
import { formatSender, SENDER_HEADER } from '../core/processes/sender.js';
import { findOriginalHome } from '../home/find-home.js';
import { findDaemon } from '../home/home-processes.js';
import { findService, suggestStart } from '../home/service.js';
import type { OperatorAction } from '../protocol/keyspan/operator.js';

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

export async function send(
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
 * Explains why a daemon that may be running cannot be reached: the home belongs to another user, or
 * the sockets were deleted and have not come back.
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

export async function exchange(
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
export function explain(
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
