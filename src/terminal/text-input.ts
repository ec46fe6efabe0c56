import { Transform, type TransformCallback } from 'node:stream';
import type { TextDecoder } from 'node:util';
import { tryOr } from '../core/fallback.js';
import { createDecoder, InputError, NOT_UTF8 } from '../core/text/input-text.js';

/**
 * Decodes piped input as it arrives, in the same way as files. It stops at the first chunk that is
 * not text, and stores the error in `fault`.
 */
export class TextInput extends Transform {
  fault: InputError | undefined;
  #decoder: TextDecoder | undefined;
  /** held back, so that a fault cannot cut a command short and run the rest of it */
  #unfinishedLine = '';

  override _transform(chunk: Buffer, _encoding: string, done: TransformCallback): void {
    const decoder = (this.#decoder ??= createDecoder(chunk));
    this.#take(() => decoder.decode(chunk, { stream: true }));
    done();
  }

  override _flush(done: TransformCallback): void {
    this.#take(() => this.#decoder?.decode() ?? '');
    done(null, this.fault ? undefined : this.#unfinishedLine);
  }

  #take(decode: () => string): void {
    if (this.fault) return;
    const text = tryOr(decode, undefined);
    if (text === undefined || text.includes('\0')) {
      this.fault = new InputError(`it ${NOT_UTF8}`);
      this.push(null);
      return;
    }
    const end = text.lastIndexOf('\n') + 1;
    if (end > 0) this.push(this.#unfinishedLine + text.slice(0, end));
    this.#unfinishedLine = end > 0 ? text.slice(end) : this.#unfinishedLine + text;
  }
}
