import { once } from 'node:events';
import { createConnection, type Socket } from 'node:net';
import { CKR } from '../../../src/core/pkcs11.js';
import type { P11Args } from '../../../src/protocol/p11/calls.js';
import { P11FrameReader } from '../../../src/protocol/p11/frames.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { soon } from '../hsm/hsm-host.js';
import { readReply, writeRequest, type P11Reply } from './p11-client-codec.js';
import { quietRequest } from './quiet-request.js';

/** The handle of the key, unless an operation names another. */
export const HANDLE = 77;

/** An application that talks to an HSM directly, as Keyspan's module does with a ticket. */
export class DirectApplication implements Disposable {
  readonly #socket: Socket;
  readonly #frames = new P11FrameReader();
  readonly #replies: P11Reply[] = [];

  constructor(path: string, first: string) {
    this.#socket = createConnection(path);
    this.#socket.on('error', () => undefined);
    this.#socket.on('data', (chunk: Buffer) => {
      const frames = this.#frames.push(chunk);
      this.#replies.push(...frames.map(({ body }) => readReply(body, P11_DIALECT)));
    });
    this.#socket.write(first);
  }

  write(...parts: Buffer[]): void {
    this.#socket.write(Buffer.concat(parts));
  }

  /** Whether the application reads incoming data. */
  set reads(reads: boolean) {
    if (reads) this.#socket.resume();
    else this.#socket.pause();
  }

  /** The number of bytes that the HSM has not read yet. */
  get waitingBytes(): number {
    return this.#socket.writableLength;
  }

  async reply(): Promise<P11Reply> {
    while (this.#replies.length === 0) await soon(once(this.#socket, 'data'), 'a reply');
    return this.#replies.shift() as P11Reply;
  }

  async closed(): Promise<void> {
    if (!this.#socket.closed) await soon(once(this.#socket, 'close'), 'the connection to close');
  }

  /** Sends an operation the way the PKCS #11 module does. */
  send(
    call: 'C_Encrypt' | 'C_Decrypt' | 'C_Sign',
    mechanism: P11Mechanism,
    data: Uint8Array,
    {
      capacity = 4_096,
      handle = HANDLE,
    }: { capacity?: P11Args<'C_Sign'>[2]; handle?: number } = {},
  ): void {
    const init = quietRequest(1, `${call}Init`, [9, mechanism, handle]);
    this.write(init, writeRequest(2, call, [9, data, capacity], P11_DIALECT));
  }

  async result(): Promise<Buffer | number> {
    const { rv, values } = await this.reply();
    return rv === CKR.OK ? Buffer.from(values[0] as Uint8Array) : rv;
  }

  run(...operation: Parameters<DirectApplication['send']>): Promise<Buffer | number> {
    this.send(...operation);
    return this.result();
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
