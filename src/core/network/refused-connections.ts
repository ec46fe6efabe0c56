// Node.js closes a connection without a word when the process has no descriptor left for it, or
// its server is full. This watches all servers of the process, so that no listener can be missed.
import { channel, subscribe } from 'node:diagnostics_channel';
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

const warnings = channel('keyspan.connection.warning');

/** Reports that Keyspan itself has refused or closed a connection. */
export const warnAboutConnection = (message: string): void => warnings.publish(message);

export const warnAboutFullListener = (name: string, max: number): void =>
  warnAboutConnection(`a connection was refused, because ${name} is at its limit of ${max}`);

function nameServer(server: Server): string {
  const at = server.address();
  return typeof at === 'string' ? at : `port ${at?.port}`;
}

/** Warns when connections are refused, for as long as the process runs. */
export function reportRefusedConnections(warn: (message: string) => void): void {
  const quietUntil = new Map<string, Deadline>();
  const report = (message: string | undefined): void => {
    if (message === undefined || !hasPassed(quietUntil.get(message) ?? 0)) return;
    quietUntil.set(message, deadlineIn(LIMITS.refusal_warning_interval_ms));
    warn(message);
  };
  warnings.subscribe((message) => report(message as string));
  const watched = new WeakSet<Server>();
  subscribe('net.server.socket', (accepted) => {
    // there is no event for a refusal, but this connection may have taken the last descriptor
    report(findShortage());
    const { server } = (accepted as { socket: { server?: Server } }).socket;
    if (!server || watched.has(server)) return;
    watched.add(server);
    server.on('drop', () => warnAboutFullListener(nameServer(server), server.maxConnections));
  });
  // files and outgoing connections can take it too
  setInterval(() => report(findShortage()), LIMITS.descriptor_check_interval_ms).unref();
}
