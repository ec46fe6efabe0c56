import type { Http2Stream } from 'node:http2';
import { Duplex } from 'node:stream';
import { LIMITS } from '../../core/limits.js';

/**
 * An HTTP/2 stream that behaves enough like a socket for node:http. When it is destroyed, it first
 * tries to end the stream normally, because servers hang up on a peer that resets many streams.
 */
export class TunnelSocket extends Duplex {
  readonly #stream: Http2Stream;

  constructor(stream: Http2Stream) {
    super({ allowHalfOpen: false });
    this.#stream = stream;
    stream.on('data', (chunk: Buffer) => {
      if (!this.destroyed && !this.push(chunk)) stream.pause();
    });
    stream.on('timeout', () => this.emit('timeout'));
    stream.once('end', () => this.push(null));
    stream.once('close', () => {
      // what has arrived in full can still be read
      if (!stream.readableEnded || !stream.writableFinished) this.destroy();
    });
  }

  setTimeout(ms: number, listener?: () => void): this {
    if (!this.#stream.destroyed) this.#stream.setTimeout(ms);
    return listener ? this.once('timeout', listener) : this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.#stream.resume();
  }

  override _writev(parts: { chunk: Buffer }[], done: () => void): void {
    const [first] = parts;
    const bytes =
      first && parts.length === 1 ? first.chunk : Buffer.concat(parts.map(({ chunk }) => chunk));
    // a failed write is followed by `close`
    this.#stream.write(bytes, () => done());
  }

  override _final(done: () => void): void {
    this.#stream.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const stream = this.#stream;
    if (!stream.destroyed) {
      const timer = setTimeout(() => stream.destroy(), LIMITS.peer_call_timeout_ms).unref();
      stream.once('close', () => clearTimeout(timer));
      stream.end().resume();
    }
    done(error);
  }
}

/** Connects two streams. When one closes, so does the other. */
export function splice(one: Duplex, other: Duplex): void {
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    from.on('error', () => from.destroy()).once('close', () => to.destroy());
    from.pipe(to);
  }
}
