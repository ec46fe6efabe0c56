import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';

/** `read` returns when the pipe closes, which the kernel does for a killed process too. */
const SCRIPT = 'trap "" HUP INT TERM; read -r _; exec rm -rf -- "$1"';

/**
 * Starts a shell that removes a directory when this process ends, however it ends. The daemon
 * cannot be left to do that, because it may have been killed as well.
 */
export function removeAfterExit(directory: string): void {
  const janitor = spawn('/bin/sh', ['-c', SCRIPT, 'keyspan-janitor', directory], {
    stdio: ['pipe', 'ignore', 'ignore'],
    env: { PATH: process.env['PATH'] },
    // out of reach of a signal to the HSM's process group
    detached: true,
  });
  // without a shell, the directory is still wiped when the HSM stops or starts
  janitor.on('error', () => undefined).unref();
  (janitor.stdin as Socket | null)?.unref();
}
