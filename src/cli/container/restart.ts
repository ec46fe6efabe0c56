// LocalStack's restart and reset. The daemon keeps running, and with it the record and the port.
import { createServer, type Socket } from 'node:net';
import type { Home } from '../../core/home-paths.js';
import { listenPrivately } from '../../core/network/server.js';
import { line } from '../../core/text/printable-text.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import type { RestartKind, RestartResult } from '../../protocol/aws/hooks.js';
import { print } from '../../terminal/output.js';
import type { Hooks } from './hooks.js';

const SNAPSHOT = 'before-hooks';

interface Installation {
  /** undefined if its data is kept */
  readonly home: Home | undefined;
  /** runs the hooks of the stage READY, and returns false if the container is being stopped */
  readonly setUp: () => Promise<boolean>;
}

const STOPPING: RestartResult = { outcome: 'failed', message: 'Keyspan is stopping.' };

function answer(socket: Socket, result: RestartResult): void {
  socket.end(JSON.stringify(result));
}

/** Suites often ignore the status of a reset, so the log has the refusal too. */
function refuseReset(socket: Socket): void {
  const message = 'Keyspan refuses a reset, because PERSISTENCE is set.';
  print(`Warning: ${message}`);
  answer(socket, { outcome: 'refused', message });
}

async function empty(hooks: Hooks, home: Home | undefined): Promise<RestartResult> {
  try {
    await hooks.rewind();
    if (home) {
      await callOperator(home, 'FaultClear');
      await callLongRunning(home, 'SnapshotRestore', { id: SNAPSHOT });
    }
    return { outcome: 'done' };
  } catch (error) {
    const message = line`Keyspan could not be emptied: ${(error as Error).message}`;
    print(`Error: ${message}`);
    print('The hooks run again on the old data. To start empty, restart the container.');
    return { outcome: 'failed', message };
  }
}

/** Sets the installation up, and does so again whenever its daemon requests that on the socket. */
export async function offerRestart(
  path: string,
  hooks: Hooks,
  { home, setUp }: Installation,
): Promise<void> {
  const restart = async (kind: RestartKind, socket: Socket): Promise<void> => {
    if (kind === 'reset' && !home) return refuseReset(socket);
    const result = await empty(hooks, home);
    if (kind === 'restart') answer(socket, result);
    const isSetUp = (await hooks.run('START')) && (await setUp());
    if (kind === 'restart') return;
    if (!isSetUp) return answer(socket, STOPPING);
    answer(
      socket,
      result.outcome === 'done' ? { ...result, failedHooks: hooks.listFailed() } : result,
    );
  };
  if (home) await callLongRunning(home, 'SnapshotTake', { name: SNAPSHOT });
  const first = setUp();
  let latest: Promise<unknown> = first;
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.setEncoding('utf8').once('data', (kind: RestartKind) => {
      // the daemon reports its own end
      latest = latest.then(() => restart(kind, socket)).catch(() => answer(socket, STOPPING));
    });
  });
  await Promise.all([listenPrivately(server.unref(), path), first]);
}
