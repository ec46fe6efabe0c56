import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { WebSocket } from 'ws';
import { within, deadlineIn } from '../../../src/core/deadline.js';
import {
  decodeMessage,
  encodeMessage,
  type Subprotocol,
} from '../../../src/protocol/keyspan/client-frames.js';

export interface RawSocketOptions {
  readonly url: string;
  readonly ca: string;
  readonly certificate?: string | undefined;
  readonly privateKey?: string | undefined;
  readonly subprotocol?: Subprotocol;
  readonly maxVersion?: 'TLSv1.2' | 'TLSv1.3';
  /** extra headers for the upgrade request */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Message {
  readonly id?: number | string | null;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly code: string; readonly message: string };
  readonly hsm?: string;
  readonly event?: string;
  readonly data?: Readonly<Record<string, unknown>>;
}

const PATIENCE_MS = 30_000;

/**
 * A client that speaks the WebSocket endpoint's protocol directly, and can violate it on purpose.
 */
export class RawSocket implements AsyncDisposable {
  readonly webSocket: WebSocket;
  readonly received: Message[] = [];
  readonly #subprotocol: Subprotocol;
  readonly #waiting = new Set<() => void>();
  closeCode: number | undefined;

  private constructor(webSocket: WebSocket, subprotocol: Subprotocol) {
    this.webSocket = webSocket;
    this.#subprotocol = subprotocol;
    webSocket.on('message', (data) => {
      this.received.push(decodeMessage(subprotocol, data as Buffer) as Message);
      this.#wake();
    });
    webSocket.on('error', () => undefined);
    webSocket.on('close', (code) => {
      this.closeCode = code;
      this.#wake();
    });
  }

  static async open(options: RawSocketOptions): Promise<RawSocket> {
    const { url, subprotocol = 'keyspan.v1.json' } = options;
    const webSocket = new WebSocket(url, subprotocol, tlsOptions(options));
    const socket = new RawSocket(webSocket, subprotocol);
    await within(once(webSocket, 'open'), deadlineIn(PATIENCE_MS), 'the upgrade');
    return socket;
  }

  /** Sends bytes or a string unchanged, in one message. */
  raw(data: string | Uint8Array): void {
    this.webSocket.send(data);
  }

  send(message: object): void {
    this.raw(encodeMessage(this.#subprotocol, message));
  }

  async call(action: string, params: object = {}, more: object = {}): Promise<Message> {
    const id = `call-${(RawSocket.#calls += 1)}`;
    this.send({ id, action, params, ...more });
    return await this.until((message) => message.id === id);
  }

  static #calls = 0;

  /** Calls an action and returns its error code, or the response itself if there is no error. */
  async refusal(action: string, params: object = {}): Promise<unknown> {
    const answer = await this.call(action, params);
    return answer.error?.code ?? answer;
  }

  /** Waits for the first matching message, which may have arrived already. */
  async until(fits: (message: Message) => boolean): Promise<Message> {
    return await this.#until(() => this.received.find(fits), 'a message');
  }

  /** Waits until the connection closes, and returns the close code. */
  async closed(): Promise<number> {
    return await this.#until(() => this.closeCode, 'the connection to close');
  }

  async #until<T>(look: () => T | undefined, what: string): Promise<T> {
    const deadline = deadlineIn(PATIENCE_MS);
    for (;;) {
      const found = look();
      if (found !== undefined) return found;
      if (this.closeCode !== undefined) {
        throw new Error(`closed with ${this.closeCode} while waiting for ${what}`);
      }
      const woken = new Promise<void>((resolve) => this.#waiting.add(resolve));
      await within(woken, deadline, what);
    }
  }

  #wake(): void {
    for (const resolve of this.#waiting) resolve();
    this.#waiting.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.webSocket.terminate();
    await Promise.resolve();
  }
}

const tlsOptions = (options: RawSocketOptions): object => ({
  ca: options.ca,
  cert: options.certificate,
  key: options.privateKey,
  perMessageDeflate: false,
  headers: options.headers,
  ...(options.maxVersion ? { maxVersion: options.maxVersion } : {}),
});

/**
 * Attempts an upgrade that is expected to fail.
 * @returns the HTTP status, `cut` if the connection ended before there was one, or `opened`
 */
export async function refusedUpgrade(
  options: Omit<RawSocketOptions, 'subprotocol'> & {
    readonly subprotocols?: string[];
    readonly path?: string;
  },
): Promise<number | 'cut' | 'opened'> {
  const { subprotocols = ['keyspan.v1.json'], path } = options;
  const url = path === undefined ? options.url : new URL(path, options.url).href;
  const webSocket = new WebSocket(url, subprotocols, tlsOptions(options));
  const outcome = new Promise<number | 'cut' | 'opened'>((resolve) => {
    webSocket.once('open', () => resolve('opened'));
    webSocket.once('unexpected-response', (_request, response: IncomingMessage) => {
      resolve(response.statusCode ?? 0);
    });
    webSocket.on('error', () => resolve('cut'));
  });
  try {
    return await within(outcome, deadlineIn(PATIENCE_MS), 'a response to the upgrade');
  } finally {
    webSocket.terminate();
  }
}
