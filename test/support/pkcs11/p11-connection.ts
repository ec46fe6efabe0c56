import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { CKR, ckrName } from '../../../src/core/pkcs11.js';
import {
  P11_HANDSHAKE,
  type P11Args,
  type P11CallName,
  type P11Values,
} from '../../../src/protocol/p11/calls.js';
import { P11FrameReader } from '../../../src/protocol/p11/frames.js';
import type { P11Version } from '../../../src/protocol/p11/wire.js';
import { readReply, writeRequest } from './p11-client-codec.js';

/** A failed call, with the CKR_ code that the server returned. */
export class P11Error extends Error {
  override readonly name = 'P11Error';
  readonly rv: number;

  constructor(call: string, rv: number) {
    super(`${call}: ${ckrName(rv)}`);
    this.rv = rv;
  }
}

/** The code that a client operation fails with, or CKR_OK if it succeeds. */
export async function refusal(work: Promise<unknown>): Promise<number> {
  try {
    await work;
  } catch (error) {
    if (error instanceof P11Error) return error.rv;
    throw error;
  }
  return CKR.OK;
}

interface Waiting {
  readonly call: P11CallName;
  readonly resolve: (values: unknown) => void;
  readonly reject: (error: Error) => void;
}

const FIRST_CODE = 0x10;

/**
 * A client for as much of p11-kit's RPC protocol as tests need. Calls may be made while others are
 * in flight; replies are matched by their codes.
 */
export class P11Connection {
  readonly stream: Duplex;
  readonly offer: P11Version;
  /** the negotiated version; equals the offer until the server has replied */
  version: P11Version;
  readonly #frames = new P11FrameReader();
  readonly #waiting = new Map<number, Waiting>();
  #code = FIRST_CODE;
  #greeted = false;
  #ended: Error | undefined;

  protected constructor(stream: Duplex, offer: P11Version) {
    this.stream = stream;
    this.offer = offer;
    this.version = offer;
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    stream.on('error', (error: Error) => this.#end(error));
    stream.on('close', () => this.#end(new Error('the connection is closed')));
    stream.on('end', () => this.#end(new Error('the server ended the connection')));
    stream.write(Buffer.from([offer]));
  }

  /** whether the connection has ended */
  get ended(): boolean {
    return this.#ended !== undefined;
  }

  async initialize(): Promise<void> {
    await this.call('C_Initialize', [Buffer.from(P11_HANDSHAKE), 0, Buffer.from([0])]);
  }

  /** @throws P11Error with the code that the server returned */
  call<N extends P11CallName>(name: N, args: P11Args<N>): Promise<P11Values<N>> {
    if (this.#ended) return Promise.reject(this.#ended);
    const code = this.#code;
    this.#code += 1;
    // encode mechanisms for the offered version, as all real clients do
    const frame = writeRequest(code, name, args, this.offer);
    return new Promise((resolve, reject) => {
      const settle = resolve as (values: unknown) => void;
      this.#waiting.set(code, { call: name, resolve: settle, reject });
      this.stream.write(frame);
    });
  }

  /** Makes a call and returns its CKR_ code, which is CKR_OK on success. */
  async code<N extends P11CallName>(name: N, args: P11Args<N>): Promise<number> {
    try {
      await this.call(name, args);
      return CKR.OK;
    } catch (error) {
      if (error instanceof P11Error) return error.rv;
      throw error;
    }
  }

  /** Sends bytes unchanged. Replies to unknown calls are ignored. */
  raw(bytes: Uint8Array): void {
    this.stream.write(bytes);
  }

  async close(): Promise<void> {
    if (this.stream.destroyed) return;
    const closed = once(this.stream, 'close');
    this.stream.destroy();
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Closes the connection on an unreadable reply, as p11-kit's client does. */
  #receive(chunk: Buffer): void {
    try {
      this.#read(chunk);
    } catch (error) {
      this.stream.destroy(error as Error);
    }
  }

  #read(chunk: Buffer): void {
    let bytes = chunk;
    if (!this.#greeted && chunk.length > 0) {
      this.#greeted = true;
      this.version = Math.min(chunk[0] ?? 0, this.offer) as P11Version;
      bytes = chunk.subarray(1);
    }
    for (const { code, body } of this.#frames.push(bytes)) {
      const waiting = this.#waiting.get(code);
      if (waiting === undefined) continue;
      this.#waiting.delete(code);
      const { call, rv, values } = readReply(body, this.version);
      if (rv !== CKR.OK) waiting.reject(new P11Error(waiting.call, rv));
      else if (call !== waiting.call) waiting.reject(new Error(`${waiting.call} got ${call}`));
      else waiting.resolve(values);
    }
  }

  #end(error: Error): void {
    this.#ended ??= error;
    for (const { reject } of this.#waiting.values()) reject(this.#ended);
    this.#waiting.clear();
  }
}
