import { TextDecoder } from 'node:util';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { tryOr } from '../fallback.js';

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

export const NOT_UTF8 = 'is not UTF-8 text: save it as UTF-8';

/** Reads UTF-8, unless a byte-order mark at the start says UTF-16. */
export const createDecoder = (start: Uint8Array, { fatal } = { fatal: true }): TextDecoder =>
  new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal });

/**
 * Decodes text from a user. A zero is refused too, because UTF-16 without its mark and UTF-32 would
 * otherwise pass for text with zeros in it.
 * @throws InputError that names the line
 */
export function decodeText(bytes: Uint8Array): string {
  const text = tryOr(() => createDecoder(bytes).decode(bytes), undefined);
  if (text !== undefined && !text.includes('\0')) return text;
  const garbled = createDecoder(bytes, { fatal: false }).decode(bytes);
  const [valid = ''] = garbled.split(/[\0\uFFFD]/, 1);
  throw new InputError(`line ${valid.split('\n').length} ${NOT_UTF8}`);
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
