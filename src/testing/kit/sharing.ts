// The workers of a test run have no common parent that could hold an installation. So the first to
// listen on a socket that is named after the run starts one, and keeps it until all have left.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { rmSync, statSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { deadlineIn, pause, within, type Deadline } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { ownUserId } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { Keyspan } from '../keyspan.js';

const ATTEMPTS = 5;
const RETRY_MS = 20;

/** What the first worker tells the others. */
interface Offer {
  readonly home: string;
  readonly env: Readonly<Record<string, string>>;
}

/**
 * The result's `stop` leaves the installation. The last worker also waits for its removal.
 * @param timeoutMs how long to wait for another worker that is starting the installation
 */
export async function shareInstallation(
  run: string,
  start: () => Promise<Keyspan>,
  timeoutMs: number,
): Promise<Keyspan> {
  const deadline = deadlineIn(timeoutMs);
  const digest = createHash('sha256').update(`${ownUserId()} ${tmpdir()} ${run}`).digest('hex');
  const name = `keyspan-kit-${digest.slice(0, 24)}`;
  // an abstract socket leaves no file behind
  const path = process.platform === 'linux' ? `\0${name}` : join(tmpdir(), name);
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const server = createServer({ allowHalfOpen: true });
    const isFirst = await once(server.listen(path), 'listening').then(Boolean, () => false);
    if (isFirst) return await host(server, start());
    const keyspan = await visit(path, deadline);
    if (keyspan) return keyspan;
    await pause(RETRY_MS);
  }
  return await start();
}

async function host(server: Server, starting: Promise<Keyspan>): Promise<Keyspan> {
  let users = 1;
  const leave = async (): Promise<void> => {
    users -= 1;
    if (users > 0) return;
    server.close();
    await (await starting).stop();
  };
  server.maxConnections = LIMITS.tests_running_max;
  server.on('connection', (guest) => {
    users += 1;
    const left = new Promise((resolve) => guest.on('error', resolve).once('end', resolve).resume());
    const serve = async (): Promise<void> => {
      const { home, env } = await starting;
      guest.write(`${JSON.stringify({ home, env } satisfies Offer)}\n`);
      // this lasts as long as the guest's tests, and ends even if the guest is killed
      await left;
      await leave();
    };
    // after a failed start, each guest tries for itself and gets its own error
    void serve().then(
      () => guest.destroy(),
      () => guest.destroy(),
    );
  });
  try {
    const { home, env } = await starting;
    return await Keyspan.at(findHome(home), leave, env);
  } catch (error) {
    server.close();
    throw error;
  }
}

/** @returns undefined if the first worker has gone in the meantime */
async function visit(path: string, deadline: Deadline): Promise<Keyspan | undefined> {
  const socket = connect(path).on('error', ({ code }: NodeJS.ErrnoException) => {
    if (code === 'ECONNREFUSED' && !path.startsWith('\0')) rmSync(path, { force: true });
  });
  const closed = new Promise<undefined>((resolve) =>
    socket.once('close', () => resolve(undefined)),
  );
  const disconnect = (error: unknown): never => {
    socket.destroy();
    throw error;
  };
  const offered = Promise.race([readOffer(socket), closed]);
  const what = 'Waiting for another worker to start the shared installation';
  const offer = await within(offered, deadline, what).catch(disconnect);
  // any user can listen on an abstract socket
  if (!offer || !tryOr(() => statSync(offer.home).uid === ownUserId(), false)) {
    socket.destroy();
    return undefined;
  }
  const leave = async (): Promise<void> => {
    socket.end();
    // the first worker removes the installation, so its delay is no failure of this worker
    const removal = deadlineIn(LIMITS.ephemeral_stop_timeout_ms);
    await within(closed, removal, 'Leaving the installation').catch(() => socket.destroy());
  };
  return await Keyspan.at(findHome(offer.home), leave, offer.env).catch(disconnect);
}

const readOffer = (socket: Socket): Promise<Offer | undefined> =>
  new Promise((resolve) => {
    createInterface({ input: socket })
      .on('error', () => resolve(undefined))
      .once('line', (text) => resolve(tryOr(() => JSON.parse(text) as Offer, undefined)));
  });
