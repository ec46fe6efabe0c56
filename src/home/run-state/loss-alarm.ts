// The socket by which a process that cannot use a command's folder tells the command so.
import { createHash } from 'node:crypto';
import { connect, createServer } from 'node:net';
import { listen } from '../../core/network/server.js';

export const shortDigest = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 24);

/** Unlike the folder, this socket works for every user, and on a full disk. It carries no data. */
const findAlarm = (folder: string): string =>
  `${process.platform === 'linux' ? '\0' : '/tmp/'}keyspan-lost-${shortDigest(folder)}`;

/** Nobody listens once the command has ended. */
export function reportLoss(folder: string): void {
  const socket = connect(findAlarm(folder), () => socket.destroy()).on('error', () => undefined);
}

/** Lets a command hear of the installations that could not write to its folder. */
export async function watchForLosses(folder: string, onLoss: () => void): Promise<Disposable> {
  const server = createServer((socket) => {
    socket.destroy();
    onLoss();
  }).unref();
  await listen(server, { path: findAlarm(folder), writableAll: process.platform !== 'linux' });
  return { [Symbol.dispose]: () => void server.close() };
}
