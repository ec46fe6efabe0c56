import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { readVersion } from '../../../src/core/package-file.js';
import { PORT_GREETING } from '../../../src/protocol/p11/port-greeting.js';

export const SECRET = 'open-sesame';

export const formatGreeting = (secret = SECRET, version = readVersion()): string =>
  `${PORT_GREETING}${version} ${secret}\n`;

/** Connects to a port on this machine, until the current test ends. */
export async function connectToPort(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  return socket;
}

/** Sends a first line to the PKCS #11 port, and waits for the answer. */
export async function greetPort(
  port: number,
  line = formatGreeting(),
): Promise<{ socket: Socket; answer: string }> {
  const socket = await connectToPort(port);
  socket.write(line);
  const [answer] = (await once(socket, 'data')) as [Buffer];
  return { socket, answer: answer.toString() };
}
