import { createHash, timingSafeEqual } from 'node:crypto';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { listen } from '../../core/network/server.js';
import { StallTimer } from '../../core/tasks/stall-timer.js';
import {
  PORT_ACCEPTED,
  PORT_REFUSED,
  readPortGreeting,
  type PortGreeting,
} from '../../protocol/p11/port-greeting.js';

export interface P11PortOptions {
  /** Keyspan's version, which the module must have too */
  readonly version: string;
  /** undefined admits everyone */
  readonly secret: string | undefined;
  readonly log: Logger;
  /** takes over an admitted connection, which is paused */
  readonly admit: (socket: Socket) => void;
}

const FOREIGN = "this port serves only Keyspan's PKCS #11 module";

const hash = (text: string): Buffer => createHash('sha256').update(text).digest();

/** The TCP port for applications in other containers. It checks their version and secret. */
export class P11Port implements Disposable {
  readonly #options: P11PortOptions;
  readonly #listener: Server;
  /** the connections that have not been admitted, oldest first */
  readonly #waiting = new Set<Socket>();
  /** the refusals that were logged recently; a module tries again with each call */
  readonly #logged = new Set<string>();

  constructor(options: P11PortOptions) {
    this.#options = options;
    // the probes find a peer that vanished without closing, and keep NAT entries alive
    const probes = { keepAlive: true, keepAliveInitialDelay: LIMITS.p11_port_probe_after_ms };
    this.#listener = createServer({ noDelay: true, ...probes }, (socket) => this.#greet(socket));
  }

  /**
   * @returns the port, which matters if 0 was given
   * @throws KeyspanError KeyspanConfig if the port is unavailable
   */
  async listen(at: { readonly host: string; readonly port: number }): Promise<number> {
    try {
      await listen(this.#listener, at);
    } catch (cause) {
      const place = `port ${at.port} of ${at.host} (${(cause as NodeJS.ErrnoException).code})`;
      const message = `Cannot listen for PKCS #11 applications on ${place}.`;
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    return (this.#listener.address() as AddressInfo).port;
  }

  #greet(socket: Socket): void {
    // silent peers must not be able to keep out those that have the secret
    if (this.#waiting.size >= LIMITS.p11_port_waiting_max) this.#dropOldest();
    this.#waiting.add(socket);
    const timer = new StallTimer({ onStall: () => socket.destroy(), isPaused: () => false });
    const leave = (): void => {
      timer.stop();
      this.#waiting.delete(socket);
    };
    let text = '';
    const receive = (chunk: Buffer): void => {
      text += chunk.toString('latin1');
      const greeting = readPortGreeting(text);
      if (greeting === 'incomplete') return;
      socket.off('data', receive);
      const reason = greeting === 'foreign' ? FOREIGN : this.#findRefusal(greeting);
      if (reason !== undefined) return this.#refuse(socket, reason);
      leave();
      socket.pause().write(`${PORT_ACCEPTED}\n`);
      this.#options.admit(socket);
    };
    timer.start();
    socket.on('error', () => socket.destroy());
    socket.on('data', receive).once('close', leave);
  }

  #dropOldest(): void {
    const [oldest] = this.#waiting;
    if (!oldest) return;
    this.#waiting.delete(oldest);
    oldest.destroy();
  }

  #findRefusal(given: PortGreeting): string | undefined {
    const { version, secret } = this.#options;
    if (given.version !== version) {
      return (
        `the module is from Keyspan ${given.version}, but the installation runs ${version}. ` +
        'Download the module again, from /public/ on the AWS endpoint'
      );
    }
    if (secret === undefined || timingSafeEqual(hash(given.secret), hash(secret))) return undefined;
    return given.secret === ''
      ? 'the installation demands a secret, but the application has no KEYSPAN_PKCS11_SECRET'
      : "the application's KEYSPAN_PKCS11_SECRET differs from the installation's";
  }

  #refuse(socket: Socket, reason: string): void {
    const { remoteAddress: peer } = socket;
    socket.end(`${PORT_REFUSED}${reason}\n`);
    const key = `${peer} ${reason}`;
    if (this.#logged.has(key) || this.#logged.size >= LIMITS.p11_port_logged_max) return;
    this.#logged.add(key);
    setTimeout(() => this.#logged.delete(key), LIMITS.p11_port_log_interval_ms).unref();
    this.#options.log.warn({ peer }, `refused a connection to the PKCS #11 port: ${reason}`);
  }

  /** Admitted connections belong to the server, which ends them. */
  [Symbol.dispose](): void {
    this.#listener.close();
    for (const socket of this.#waiting) socket.destroy();
  }
}
