// Reads the bytes of a secret from a file, and says how it read them.
import { parseBase64 } from '../../core/bytes.js';
import {
  decodeSecret,
  describeMaterial,
  hasSecretLength,
  secretLengths,
  type SecretKeySpec,
} from '../../core/text/input-material.js';
import { decodeLeniently } from '../../core/text/input-pem.js';
import { InputError } from '../../core/text/input-text.js';
import {
  findSecretMistake,
  findSpacingMistake,
  hasEncodedSecret,
  removeHexMarks,
} from '../../core/text/secret-mistakes.js';
import type { MaterialFormat } from './material-formats.js';

export interface Reading {
  readonly bytes: Uint8Array;
  /** how the file was read, such as "hex, which gave 32 bytes" */
  readonly summary: string;
}

const NEWLINE_ENDS = [Buffer.from('\r\n'), Buffer.from('\n')];

/** @returns undefined if the file is not in that format */
export function decodeAs(file: Uint8Array, format: MaterialFormat): Uint8Array | undefined {
  if (format === 'raw') return file;
  const text = decodeLeniently(file);
  if (format === 'base64') return parseBase64(text.replaceAll(/\s/g, ''));
  const secret = decodeSecret(removeHexMarks(text));
  return secret?.encoding === 'hex' ? secret.bytes : undefined;
}

/** @throws InputError */
export function requireFormat(file: Uint8Array, format: MaterialFormat): Uint8Array {
  const bytes = decodeAs(file, format);
  if (bytes) return bytes;
  const cause = findSecretMistake(decodeLeniently(file));
  throw new InputError(`it is not valid ${format}${cause ? ` (${cause})` : ''}`);
}

export const describeReading = (format: MaterialFormat, { length }: Uint8Array): string =>
  `${format === 'raw' ? 'raw bytes' : format}, which gave ${length} bytes`;

/**
 * @param given the user's choice, which turns off all guessing
 * @throws InputError
 */
export function readSecret(file: Uint8Array, spec: SecretKeySpec, given?: MaterialFormat): Reading {
  const format = given ?? detectFormat(file, spec);
  const bytes = requireFormat(file, format);
  const surplus = findSurplus(file, format, spec);
  if (!hasSecretLength(bytes, spec)) {
    const found = `${format === 'raw' ? 'it has' : 'its text encodes'} ${bytes.length} bytes`;
    const cause = surplus ? ` (${surplus})` : '';
    throw new InputError(`${found}, but the key needs ${describeMaterial(spec)}${cause}`);
  }
  // a surplus would have changed the length, which is fixed for AES
  if (surplus && !given && spec !== 'AES_256') {
    throw new InputError(`${surplus}. ${adviseOnMistake(format)}`);
  }
  return { bytes, summary: describeReading(format, bytes) };
}

function adviseOnMistake(format: MaterialFormat): string {
  const secret = format === 'raw' ? 'the secret' : `the secret in ${format}`;
  return `Correct that. If all of the file is ${secret}, add --format ${format}`;
}

/** @throws InputError for text that is no secret, or probably not the one that it encodes */
function detectFormat(file: Uint8Array, spec: SecretKeySpec): MaterialFormat {
  const text = decodeLeniently(file);
  if (!isText(text)) return 'raw';
  const secret = decodeSecret(text);
  const mistake = findSecretMistake(text);
  if (!secret) {
    const cause = mistake ? ` (${mistake})` : '';
    throw new InputError(`it is text, but neither hex nor base64${cause}. ${adviseOnText(file)}`);
  }
  const format = secret.encoding;
  // a mistake would have changed the length, which is fixed for AES
  if (!mistake || (spec === 'AES_256' && hasSecretLength(secret.bytes, spec))) return format;
  const isPrefixed = format === 'base64' && decodeAs(file, 'hex');
  const advice = isPrefixed ? PREFIX_ADVICE : adviseOnMistake(format);
  throw new InputError(`${mistake}. ${advice}`);
}

const PREFIX_ADVICE = "For a secret, add --format hex. For a wallet's key, give its --spec";

function adviseOnText(file: Uint8Array): string {
  if (decodeAs(file, 'hex')) return PREFIX_ADVICE;
  return hasEncodedSecret(decodeLeniently(file))
    ? 'Check that the file has one whole secret, and nothing else'
    : 'If the text itself is the secret, add --format raw';
}

/**
 * Text is not taken for a key's bytes, so that a typing mistake in hex cannot become an HMAC key.
 * The chance that 32 random bytes count as text is about one in a billion.
 */
function isText(text: string): boolean {
  const printable = text.replaceAll(/[^\t\n\r -~]/g, '');
  if (text !== '' && printable.length >= 0.9 * text.length) return true;
  // no-break spaces, or a comment in another script
  const hasControls = /[^\t\n\r -\u{10ffff}]/u.test(text);
  return !hasControls && hasEncodedSecret(text);
}

/** Says why a file that decodes probably has more than one secret and nothing else. */
function findSurplus(
  file: Uint8Array,
  format: MaterialFormat,
  spec: SecretKeySpec,
): string | undefined {
  const { min } = secretLengths(spec);
  if (format !== 'raw') {
    return findSpacingMistake(decodeLeniently(file), { format, usualLength: min });
  }
  const rest = file.subarray(min);
  return NEWLINE_ENDS.some((end) => end.equals(rest)) ? 'it ends with a newline' : undefined;
}
