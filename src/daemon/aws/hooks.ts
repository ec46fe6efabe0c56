// What the AWS endpoint knows about the hooks of the image that replaces LocalStack.
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { AwsServerOptions } from '../../aws/endpoint/server.js';
import { tryOr } from '../../core/fallback.js';
import { SET_UP_VARIABLE, type HookState } from '../../protocol/aws/hooks.js';
import { findSocketOwner } from '../../verdicts/recorder/socket-owner.js';

const FINISHED: HookState = {
  completed: { BOOT: true, START: true, READY: true, SHUTDOWN: false },
  scripts: [],
};

/** A hook's credentials may be the application's, so its process is what tells them apart. */
function isFromHook(socket: Socket): boolean {
  const isLocal = socket.remoteAddress === socket.localAddress;
  const pid = isLocal && findSocketOwner(socket)?.program;
  const variables = pid ? tryOr(() => readFileSync(`/proc/${pid}/environ`, 'latin1'), '') : '';
  return variables.split('\0').includes(`${SET_UP_VARIABLE}=1`);
}

/** @param path the file in which the entry point keeps their state */
export const followHooks = (path: string): Pick<AwsServerOptions, 'readHooks' | 'isFromHook'> => ({
  readHooks: () => tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as HookState, FINISHED),
  isFromHook,
});
