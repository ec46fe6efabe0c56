// What `keyspan up` does differently when systemd runs it.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { findOwnService, findService } from '../../home/service.js';
import { note } from '../../terminal/output.js';

/** A service that merely printed the status would end at once, as if it had been stopped. */
export function refuseSecondDaemon(home: Home, pid: number): void {
  if (findOwnService() === undefined) return;
  const message =
    line`Process ${pid} already runs ${home.root} outside this service. ` +
    'Stop it with `keyspan down`, and start the service again.';
  throw new KeyspanError('KeyspanRefused', message);
}

/** Call it before a start, which replaces the record of the last one. */
export function warnOfService(home: Home): void {
  const service = findService(home);
  if (service === undefined || findOwnService() !== undefined) return;
  note(line`Warning: ${service} usually runs this home. It cannot start until this daemon stops.`);
}

/** Lets `systemctl start` return, and the units that depend on this one start. */
export async function notifySystemd(): Promise<void> {
  if (findOwnService() === undefined || readVariable('NOTIFY_SOCKET') === undefined) return;
  // Node.js has no datagram sockets in the Unix domain
  await promisify(execFile)('systemd-notify', ['--ready']);
}
