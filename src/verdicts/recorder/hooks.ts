// What the AWS endpoint knows about the hooks of the image that replaces LocalStack.
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { json } from 'node:stream/consumers';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { startTime } from '../../core/processes/process-identity.js';
import {
  findRestartSocket,
  SET_UP_VARIABLE,
  type HookState,
  type RestartKind,
  type RestartResult,
} from '../../protocol/aws/hooks.js';
import { openSocketLookup } from '../../auth/client-end.js';
import { findSocketOwner } from './socket-owner.js';

const FINISHED: HookState = {
  completed: { BOOT: true, START: true, READY: true, SHUTDOWN: false },
  scripts: [],
};

const ANCESTORS_MAX = 32;
const PROCESSES_MAX = 1_000;
/** Reading a process's ancestors costs as much as its request. */
const answers = new BoundedMap<boolean>(PROCESSES_MAX);

const read = (pid: number, name: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');

/** A hook's credentials may be the application's, so its process is what tells them apart. */
export function isFromHook(socket: Socket): boolean {
  const isLocal = socket.remoteAddress === socket.localAddress;
  const pid = isLocal && findSocketOwner(socket)?.program;
  return !!pid && answers.getOrInsertComputed(`${pid} ${startTime(pid)}`, () => hasMark(pid));
}

function hasMark(first: number): boolean {
  let pid = first;
  // a hook may clear the environment of its children
  for (let step = 0; pid > 1 && step < ANCESTORS_MAX; step += 1) {
    if (read(pid, 'environ').split('\0').includes(`${SET_UP_VARIABLE}=1`)) return true;
    pid = Number(/^PPid:\s*(\d+)/m.exec(read(pid, 'status'))?.[1] ?? 0);
  }
  return false;
}

const readHooks = (path: string): HookState =>
  tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as HookState, FINISHED);

async function restart(path: string, kind: RestartKind, client: Socket): Promise<RestartResult> {
  const isHookRunning = readHooks(path).scripts.some(({ state }) => state === 'RUNNING');
  if (isHookRunning && isFromHook(client)) {
    const message = `A hook may not ${kind} Keyspan, because that runs the hooks again.`;
    return { outcome: 'refused', message };
  }
  const signal = AbortSignal.timeout(LIMITS.work_timeout_ms);
  const socket = addAbortSignal(signal, connect(findRestartSocket(path)));
  socket.write(kind);
  try {
    return (await json(socket)) as RestartResult;
  } catch (error) {
    const message = `The ${kind} has not finished: ${(error as Error).message}`;
    return { outcome: 'failed', message };
  }
}

/** @param path the file in which the entry point keeps their state */
export function followHooks(path: string) {
  // without it, each connection from this machine costs a search of all others
  void openSocketLookup();
  return {
    readHooks: () => readHooks(path),
    restart: (kind: RestartKind, client: Socket) => restart(path, kind, client),
    isFromHook,
  };
}
