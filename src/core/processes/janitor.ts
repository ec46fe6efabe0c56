// Shells that clean up after this process, however it ends. The daemon cannot be left to do that,
// because it may have been killed as well.
import { spawn, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { LIMITS } from '../limits.js';

/** `read` returns when the pipe closes, which the kernel does for a killed process too. */
const AWAIT_EXIT = 'trap "" HUP INT TERM; read -r _';

const STOP_GROUP = `
  group=$1 seconds=$2
  kill -TERM "-$group" || exit
  while [ "$seconds" -gt 0 ]; do
    sleep 1
    kill -0 "-$group" || exit
    seconds=$((seconds - 1))
  done
  kill -KILL "-$group"`;

function runAfterExit(script: string, args: readonly string[]): ChildProcess {
  const janitor = spawn('/bin/sh', ['-c', `${AWAIT_EXIT}; ${script}`, 'keyspan-janitor', ...args], {
    stdio: ['pipe', 'ignore', 'ignore'],
    env: { PATH: process.env['PATH'] },
    // out of reach of a signal to this process's group
    detached: true,
  });
  // without a shell, this process still cleans up if it ends normally
  janitor.on('error', () => undefined).unref();
  (janitor.stdin as Socket | null)?.unref();
  return janitor;
}

export function removeAfterExit(directory: string): void {
  runAfterExit('exec rm -rf -- "$1"', [directory]);
}

/** Dispose of the result once the group has ended, because its id can be used again. */
export function stopGroupAfterExit(leader: number): Disposable {
  const seconds = Math.ceil(LIMITS.leftover_stop_ms / 1_000);
  const janitor = runAfterExit(STOP_GROUP, [String(leader), String(seconds)]);
  return { [Symbol.dispose]: () => void janitor.kill('SIGKILL') };
}
