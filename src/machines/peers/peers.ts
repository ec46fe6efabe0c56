import {
  connect,
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type IncomingHttpHeaders,
} from 'node:http2';
import type { Duplex } from 'node:stream';
import { deadlineIn, within, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import { originAt } from '../../core/network/server.js';
import type { Roster } from '../records/roster.js';
import { readSubject, type Credentials } from './certificates.js';
import { keepAlive } from './keep-alive.js';
import {
  decodeError,
  encodeMessage,
  ERROR_HEADER,
  PARAMS_HEADER,
  readMessage,
  SESSION_MEMORY_MB,
  SESSION_WINDOW_BYTES,
  type Method,
  type Tunnel,
} from './messages.js';
import { TunnelSocket } from './tunnel-socket.js';

interface Connection {
  readonly origin: string;
  readonly session: ClientHttp2Session;
  readonly opened: Promise<unknown>;
  isLate: () => boolean;
}

const soon = (): Deadline => deadlineIn(LIMITS.peer_call_timeout_ms);

/**
 * Calls other machines, over one connection to each. KeyspanUnavailable means that a request had no
 * effect. After KeyspanConnection and KeyspanDeadlineExceeded, its outcome is unknown.
 */
export class Peers implements Disposable {
  readonly #credentials: Credentials;
  readonly #roster: Roster;
  readonly #connections = new Map<string, Connection>();
  #isClosed = false;

  constructor(credentials: Credentials, roster: Roster) {
    this.#credentials = credentials;
    this.#roster = roster;
    // requests for a dead leader then go to the next one without waiting for a timeout
    roster.onChange(() => {
      for (const [id, { session }] of this.#connections)
        if (!roster.presence(id)) session.destroy();
    });
  }

  async call<P, R>(
    machine: string,
    method: Method<P, R>,
    params: P,
    deadline = soon(),
  ): Promise<R> {
    const body = encodeMessage(params);
    const stream = await this.#request(machine, { ':path': `/${method.name}` });
    const exchange = async (): Promise<unknown> => {
      await this.#response(machine, stream.end(body));
      return await readMessage(stream).catch((cause: unknown) => {
        throw this.#lost(machine, cause);
      });
    };
    try {
      return (await within(exchange(), deadline, `machine ${this.#roster.label(machine)}`)) as R;
    } catch (error) {
      // only then, because a server hangs up on a peer that resets many streams
      if (isKeyspanError(error, 'KeyspanDeadlineExceeded')) stream.destroy();
      throw error;
    }
  }

  /** Nothing has been sent through the tunnel if this throws. */
  async open<P>(machine: string, { tunnel }: Tunnel<P>, params: P): Promise<Duplex> {
    const headers = { ':path': `/${tunnel}`, [PARAMS_HEADER]: JSON.stringify(params) };
    const stream = await this.#request(machine, headers);
    try {
      await within(this.#response(machine, stream), soon(), tunnel);
      return new TunnelSocket(stream);
    } catch (cause) {
      if (isKeyspanError(cause, 'KeyspanDeadlineExceeded')) stream.destroy();
      else stream.end();
      throw new KeyspanError('KeyspanUnavailable', (cause as Error).message, { cause });
    }
  }

  /** Whether a machine is slow to answer pings. */
  isLate(machine: string): boolean {
    return this.#connections.get(machine)?.isLate() ?? true;
  }

  async #request(machine: string, headers: Record<string, string>): Promise<ClientHttp2Stream> {
    try {
      const { session, opened } = this.#connect(machine);
      await opened;
      const stream = session.request({ ':method': 'POST', ...headers });
      return stream.on('error', () => stream.destroy());
    } catch (cause) {
      const message = `Machine ${this.#roster.label(machine)} cannot be reached.`;
      throw new KeyspanError('KeyspanUnavailable', message, { cause });
    }
  }

  #response(machine: string, stream: ClientHttp2Stream): Promise<void> {
    return new Promise((resolve, reject) => {
      stream.once('close', () => reject(this.#lost(machine)));
      stream.once('response', ({ [ERROR_HEADER]: error }: IncomingHttpHeaders) => {
        if (error === undefined) return resolve();
        stream.resume();
        reject(decodeError(String(error)));
      });
    });
  }

  #lost(machine: string, cause?: unknown): KeyspanError {
    const message = `The connection to machine ${this.#roster.label(machine)} was lost.`;
    return new KeyspanError('KeyspanConnection', message, { cause });
  }

  #connect(machine: string): Connection {
    const presence = this.#roster.presence(machine);
    if (!presence || this.#isClosed) throw new Error('it holds no lease');
    const origin = originAt('https', presence.host, presence.port);
    const known = this.#connections.get(machine);
    const isOpen = known && !known.session.destroyed && !known.session.closed;
    if (isOpen && known.origin === origin) return known;
    known?.session.destroy();
    const connection = this.#dial(machine, origin);
    this.#connections.set(machine, connection);
    return connection;
  }

  #dial(machine: string, origin: string): Connection {
    const session = connect(origin, {
      ...this.#credentials,
      minVersion: 'TLSv1.3',
      ciphers: pinSecurityLevel(),
      maxSessionMemory: SESSION_MEMORY_MB,
      checkServerIdentity: (_host, certificate) => {
        const { kind, id } = readSubject(certificate) ?? {};
        return kind === 'machine' && id === machine ? undefined : new Error('another machine');
      },
    });
    session.on('error', () => session.destroy());
    // in TLS 1.3, only the server's first frame shows that it has accepted our certificate
    const accepted = new Promise((resolve, reject) => {
      session.once('remoteSettings', resolve).once('error', reject);
      session.once('close', () => reject(new Error('the connection was closed')));
    });
    const opened = within(accepted, soon(), 'connecting');
    const connection: Connection = { origin, session, opened, isLate: () => true };
    opened
      .then(() => {
        session.setLocalWindowSize(SESSION_WINDOW_BYTES);
        connection.isLate = keepAlive(session);
      })
      .catch(() => session.destroy());
    return connection;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const { session } of this.#connections.values()) session.destroy();
  }
}
