// Commands and libraries work only with a daemon of their own version, so nothing else needs to
// allow for another release's answers.
import { statSync } from 'node:fs';
import { ServiceError } from '../client/service-error.js';
import { errorWithRemedy } from '../core/errors/remedy.js';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { BoundedMap } from '../core/memo.js';
import { readVersion } from '../core/package-file.js';
import { line } from '../core/text/printable-text.js';
import { sh } from '../core/text/shell-words.js';
import type { InstallationStatus, OperatorResults } from '../protocol/keyspan/operator.js';
import { awaitSockets, send } from './operator-transport.js';

/** For each socket's path, the socket on which a daemon of this version has answered. */
const accepted = new BoundedMap<string | undefined>(LIMITS.records_max);

/** Each daemon creates a new socket at the same path. */
function identifySocket(path: string): string {
  const { ino, ctimeNs } = statSync(path, { bigint: true });
  return `${ino} ${ctimeNs}`;
}

/**
 * Asks each daemon for its version once.
 * @throws KeyspanError KeyspanRefused with the remedy, or the errors of a request
 */
export async function requireOwnVersion(given: Home, timeoutMs: number): Promise<void> {
  const home = await awaitSockets(given);
  const path = home.operatorSocket;
  const socket = tryOr(() => identifySocket(path), undefined);
  if (socket !== undefined && accepted.get(path) === socket) return;

  if ((await askVersion(home, timeoutMs)) === readVersion()) return void accepted.set(path, socket);

  const status = (await send(home, 'Status', {}, timeoutMs)) as InstallationStatus;
  const problem =
    line`The daemon of ${home.root} has version ${status.version}, ` +
    line`but this is Keyspan ${readVersion()}.`;
  throw errorWithRemedy('KeyspanRefused', { problem, remedy: await adviseRestart(home, status) });
}

/** @returns undefined if the daemon's release lacks the action */
async function askVersion(home: Home, timeoutMs: number): Promise<string | undefined> {
  try {
    return ((await send(home, 'Version', {}, timeoutMs)) as OperatorResults['Version']).version;
  } catch (error) {
    const isUnknown = error instanceof ServiceError && error.code === 'UnknownOperationException';
    if (isUnknown) return undefined;
    throw error;
  }
}

/** Says how to get a daemon that runs this command's program. */
export async function adviseRestart(home: Home, status: InstallationStatus): Promise<string> {
  const { version, ephemeral, machine } = status;
  if (isNewer(version, readVersion())) {
    return line`Use the commands, library and kits of Keyspan ${version}.`;
  }
  const answer = await send(
    await awaitSockets(home),
    'StartSettings',
    {},
    LIMITS.operator_timeout_ms,
  );
  const started = answer as OperatorResults['StartSettings'];
  if (started.hasOwner) {
    return 'It belongs to a command or a test that is running. Use the same Keyspan in both.';
  }
  if (ephemeral) {
    return 'Stop this ephemeral installation and start a new one when you no longer need its keys.';
  }
  if (machine !== undefined && version !== readVersion()) {
    return 'Stop the daemons of all machines, and then start them with this version.';
  }
  if (started.service !== undefined) {
    const restart = sh`systemctl restart ${started.service}`;
    return line`Install this version for its service, and run: ${restart}`;
  }
  if (!started.isDetached) {
    return 'It runs in a terminal, a container or a service. Restart it there with this version.';
  }
  const restart = sh`keyspan restart --home ${home.root}`;
  return line`A restart keeps your keys, but discards snapshots. Run: ${restart}`;
}

/** A prerelease counts as its release. */
function isNewer(version: string, than: string): boolean {
  const [first = ''] = version.split('-');
  const [second = ''] = than.split('-');
  return first.localeCompare(second, 'en', { numeric: true }) > 0;
}
