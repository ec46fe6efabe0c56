// LocalStack's restart. The daemon keeps running, and with it the record and the port.
import { createServer, type Socket } from 'node:net';
import type { Home } from '../../core/system/home.js';
import { listenPrivately } from '../../core/system/server.js';
import { line } from '../../core/text/printable-text.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { print } from '../../terminal/output.js';
import type { Hooks } from './hooks.js';

const SNAPSHOT = 'before-hooks';

interface Installation {
  /** undefined if its data is kept */
  readonly home: Home | undefined;
  /** runs the hooks of the stage READY */
  readonly setUp: () => Promise<void>;
}

/** Sets the installation up, and does so again whenever its daemon connects to the socket. */
export async function offerRestart(
  path: string,
  hooks: Hooks,
  { home, setUp }: Installation,
): Promise<void> {
  const empty = async (): Promise<void> => {
    await hooks.rewind();
    if (!home) return;
    await callOperator(home, 'FaultClear');
    await callLongRunning(home, 'SnapshotRestore', { id: SNAPSHOT });
  };
  const restart = async (socket: Socket): Promise<void> => {
    const explain = ({ message }: Error): string => line`Keyspan could not be emptied. ${message}`;
    const error = await empty().then(() => '', explain);
    if (error) print(`Error: ${error} The hooks run again on the old data.`);
    socket.end(error);
    if (await hooks.run('START')) await setUp();
  };
  if (home) await callLongRunning(home, 'SnapshotTake', { name: SNAPSHOT });
  const first = setUp();
  let latest = first;
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    // the daemon reports its own end
    latest = latest
      .then(() => restart(socket))
      .catch(() => void socket.end('Keyspan is stopping.'));
  });
  await Promise.all([listenPrivately(server.unref(), path), first]);
}
