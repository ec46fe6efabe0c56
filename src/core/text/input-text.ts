import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../bytes.js';

/** What is wrong with a user's input, and where. The message never quotes the input. */
export class InputError extends Error {
  override readonly name = 'InputError';
}

/** Runs `read`, and turns an InputError into the error of the caller's interface. */
export function explainInput<T>(read: () => T, toError: (reason: string) => Error): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof InputError ? toError(error.message) : error;
  }
}

/** Byte-order marks. Longer ones come first, since one is a prefix of another. */
const MARKS = [
  { mark: [0xff, 0xfe, 0, 0], encoding: 'UTF-32' },
  { mark: [0, 0, 0xfe, 0xff], encoding: 'UTF-32' },
  { mark: [0xef, 0xbb, 0xbf], encoding: 'UTF-8' },
  { mark: [0xff, 0xfe], encoding: 'UTF-16LE' },
  { mark: [0xfe, 0xff], encoding: 'UTF-16BE' },
  { mark: [0x84, 0x31, 0x95, 0x33], encoding: 'GB 18030' },
] as const;

export type Encoding = (typeof MARKS)[number]['encoding'];

/**
 * Guesses the encoding of text without a byte-order mark. It assumes that the first character is
 * ASCII, which UTF-16 and UTF-32 pad with zero bytes.
 */
function unmarked(bytes: Uint8Array): Encoding {
  const [first = 1, second = 1, third = 1, fourth = 1] = bytes;
  if (first === 0 && second === 0) return 'UTF-32';
  if (second === 0) return third === 0 && fourth === 0 ? 'UTF-32' : 'UTF-16LE';
  return first === 0 ? 'UTF-16BE' : 'UTF-8';
}

/**
 * Detects the encoding from the first bytes, and returns the offset at which the text begins after
 * any byte-order mark.
 */
export function detectEncoding(bytes: Uint8Array): { encoding: Encoding; begin: number } {
  const marked = MARKS.find(({ mark }) => mark.every((byte, at) => bytes[at] === byte));
  return { encoding: marked?.encoding ?? unmarked(bytes), begin: marked?.mark.length ?? 0 };
}

/**
 * Decodes text from a user: UTF-8 or UTF-16, with or without a byte-order mark.
 * @throws InputError for any other encoding, naming the encoding or the line where it was detected
 */
export function decodeText(bytes: Uint8Array): string {
  const { encoding, begin } = detectEncoding(bytes);
  const content = bytes.subarray(begin);
  return encoding === 'UTF-8' ? decodeUtf8(content) : utf16Decoder(encoding)(content, true);
}

/**
 * Creates a streaming UTF-16 decoder.
 * @throws InputError for invalid UTF-16 or another encoding
 */
export function utf16Decoder(encoding: Encoding): (bytes: Uint8Array, isLast: boolean) => string {
  if (encoding !== 'UTF-16LE' && encoding !== 'UTF-16BE') {
    throw new InputError(`it is ${encoding}: save it as UTF-8`);
  }
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return (bytes, isLast) => {
    try {
      return decoder.decode(bytes, { stream: !isLast });
    } catch {
      throw new InputError(
        `it begins as ${encoding} but is not valid ${encoding}: save it as UTF-8`,
      );
    }
  };
}

/**
 * @param firstLine the number of the first line
 * @throws InputError that names the line
 */
export function decodeUtf8(bytes: Uint8Array, firstLine = 1): string {
  const buffer = asBuffer(bytes);
  if (isUtf8(buffer)) return buffer.toString('utf8');
  if (buffer.includes(0)) throw new InputError('it is not a text file');
  let line = firstLine;
  for (let from = 0, to = 0; to >= 0; from = to + 1, line += 1) {
    to = buffer.indexOf(0x0a, from);
    if (!isUtf8(buffer.subarray(from, to < 0 ? buffer.length : to))) break;
  }
  const guess = 'it may be Windows-1252 or another code page';
  throw new InputError(`line ${line} is not UTF-8 (${guess}): save it as UTF-8`);
}

/**
 * Turns the line ends of old Macs into newlines. A YAML parser would read such a file as
 * one line, and as nothing if it begins with a comment.
 */
export const normalizeLineEnds = (text: string): string =>
  text.includes('\n') ? text : text.replaceAll('\r', '\n');

export const NO_BREAK_SPACE = 'a no-break space, where YAML needs a plain one';

/** Formats an offset as a 1-based line and column. */
export function positionIn(text: string, at: number): string {
  const before = text.slice(0, at).split('\n');
  return `line ${before.length}, column ${(before.at(-1) ?? '').length + 1}`;
}
