// What the AWS endpoint knows about the hooks of the image that replaces LocalStack.
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tryOr } from '../core/fallback.js';
import { SET_UP_VARIABLE, type HookState } from '../protocol/aws/hooks.js';
import { findSocketOwner } from './socket-owner.js';

const FINISHED: HookState = {
  completed: { BOOT: true, START: true, READY: true, SHUTDOWN: false },
  scripts: [],
};

const ANCESTORS_MAX = 32;

const read = (pid: number, name: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');

/** A hook's credentials may be the application's, so its process is what tells them apart. */
export function isFromHook(socket: Socket): boolean {
  const isLocal = socket.remoteAddress === socket.localAddress;
  let pid = (isLocal && findSocketOwner(socket)?.program) || 0;
  // a hook may clear the environment of its children
  for (let step = 0; pid > 1 && step < ANCESTORS_MAX; step += 1) {
    if (read(pid, 'environ').split('\0').includes(`${SET_UP_VARIABLE}=1`)) return true;
    pid = Number(/^PPid:\s*(\d+)/m.exec(read(pid, 'status'))?.[1] ?? 0);
  }
  return false;
}

/** @param path the file in which the entry point keeps their state */
export const followHooks = (
  path: string,
): { readHooks: () => HookState; isFromHook: typeof isFromHook } => ({
  readHooks: () => tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as HookState, FINISHED),
  isFromHook,
});
