// Node.js closes a connection without a word when the process has no descriptor left for it, or
// its server is full. This watches all servers of the process, so that no listener can be missed.
import { subscribe } from 'node:diagnostics_channel';
import { closeSync, openSync } from 'node:fs';
import type { Server } from 'node:net';
import { devNull } from 'node:os';
import { deadlineIn, hasPassed, type Deadline } from '../deadline.js';
import { LIMITS } from '../limits.js';

/** By error code. Node.js has already raised its soft limit to the hard one. */
const SHORTAGES: Readonly<Record<string, string>> = {
  EMFILE:
    'this process has no file descriptors left, and refuses new connections; raise the hard ' +
    'limit (ulimit -n, or --ulimit nofile for a container) and restart it',
  ENFILE: 'the system has no file descriptors left, so new connections are refused (fs.file-max)',
};

function findShortage(): string | undefined {
  try {
    closeSync(openSync(devNull, 'r'));
    return undefined;
  } catch (error) {
    return SHORTAGES[(error as NodeJS.ErrnoException).code ?? ''];
  }
}

function describeFull(server: Server): string {
  const at = server.address();
  const name = typeof at === 'string' ? at : `port ${at?.port}`;
  return `a connection was refused, because ${name} is at its limit of ${server.maxConnections}`;
}

/** Warns when connections are refused, for as long as the process runs. */
export function reportRefusedConnections(warn: (message: string) => void): void {
  const quietUntil = new Map<string, Deadline>();
  const report = (message: string | undefined): void => {
    if (message === undefined || !hasPassed(quietUntil.get(message) ?? 0)) return;
    quietUntil.set(message, deadlineIn(LIMITS.refusal_warning_interval_ms));
    warn(message);
  };
  const watched = new WeakSet<Server>();
  subscribe('net.server.socket', (accepted) => {
    // there is no event for a refusal, but this connection may have taken the last descriptor
    report(findShortage());
    const { server } = (accepted as { socket: { server?: Server } }).socket;
    if (!server || watched.has(server)) return;
    watched.add(server);
    server.on('drop', () => report(describeFull(server)));
  });
  // files and outgoing connections can take it too
  setInterval(() => report(findShortage()), LIMITS.descriptor_check_interval_ms).unref();
}
