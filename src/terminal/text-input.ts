import { Transform, type TransformCallback } from 'node:stream';
import { decodeUtf8, detectEncoding, InputError, utf16Decoder } from '../core/text/input-text.js';

type Decode = (bytes: Buffer, isLast: boolean) => string;

const MARK_MAX_BYTES = 4;

/**
 * Decodes piped input as it arrives, in the same way as files. It stops at the first invalid
 * character and stores the error in `fault`.
 */
export class TextInput extends Transform {
  fault: InputError | undefined;
  /** the first bytes, buffered until the encoding can be detected */
  #first = Buffer.alloc(0);
  #decode: Decode | undefined;

  override _transform(chunk: Buffer, _encoding: string, done: TransformCallback): void {
    this.#take(chunk, false);
    done();
  }

  override _flush(done: TransformCallback): void {
    this.#take(Buffer.alloc(0), true);
    done();
  }

  #take(chunk: Buffer, isLast: boolean): void {
    if (this.fault) return;
    try {
      const text = this.#decode ? this.#decode(chunk, isLast) : this.#begin(chunk, isLast);
      if (text !== '') this.push(text);
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      this.fault = error;
      this.push(null);
    }
  }

  #begin(chunk: Buffer, isLast: boolean): string {
    const bytes = Buffer.concat([this.#first, chunk]);
    this.#first = bytes;
    if (!isLast && bytes.length < MARK_MAX_BYTES && !bytes.includes(0x0a)) return '';
    const { encoding, begin } = detectEncoding(bytes);
    this.#decode = encoding === 'UTF-8' ? utf8Lines() : utf16Decoder(encoding);
    return this.#decode(bytes.subarray(begin), isLast);
  }
}

/** Decodes line by line, so that errors can report a line number. */
function utf8Lines(): Decode {
  let rest = Buffer.alloc(0);
  let line = 1;
  return (bytes, isLast) => {
    const all = Buffer.concat([rest, bytes]);
    const end = isLast ? all.length : all.lastIndexOf(0x0a) + 1;
    rest = all.subarray(end);
    const text = decodeUtf8(all.subarray(0, end), line);
    line += text.split('\n').length - 1;
    return text;
  };
}
