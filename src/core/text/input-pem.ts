// The wrappers in which tools write binary values: PEM (RFC 7468), base64 and hex.
import { asBuffer } from '../bytes.js';
import { decodeText, InputError } from './input-text.js';

export interface PemBlock {
  readonly label: string;
  readonly der: Buffer;
  /** the block has OpenSSL's traditional `Proc-Type: 4,ENCRYPTED` header */
  readonly isEncrypted: boolean;
}

const BEGIN = /-----BEGIN ([A-Z0-9 #]{1,40})-----/;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
const BASE64_URL = /^[\w-]+={0,2}$/;
const HEX = /^(?:0x)?([0-9a-f]+)$/i;

/** Removes whitespace, including line breaks that are still escaped as in a JSON string. */
const removeWhitespace = (text: string): string => text.replaceAll(/\s|\\[nr]/g, '');

/**
 * Finds the PEM blocks in a string, ignoring surrounding text, indentation and line endings.
 * @throws InputError for a block that is incomplete or is not base64
 */
export function parsePem(text: string): PemBlock[] {
  const [, ...parts] = text.split(BEGIN);
  const blocks: PemBlock[] = [];
  for (let at = 0; at < parts.length; at += 2) {
    const [label = '', rest = ''] = parts.slice(at, at + 2);
    const end = rest.indexOf(`-----END ${label}-----`);
    if (end < 0) throw new InputError(`its ${label} block has no END line`);
    const body = removeWhitespace(rest.slice(0, end));
    const isEncrypted = body.startsWith('Proc-Type:4,ENCRYPTED');
    if (!isEncrypted && !BASE64.test(body)) {
      throw new InputError(`its ${label} block is not valid base64`);
    }
    blocks.push({ label, der: Buffer.from(isEncrypted ? '' : body, 'base64'), isEncrypted });
  }
  return blocks;
}

/**
 * Decodes hex or base64 (also URL-safe or unpadded), with any line breaks, and in the quotes that
 * the AWS CLI and jq print around it.
 * @returns undefined for any other text
 */
export function parseEncodedBytes(text: string): Buffer | undefined {
  const digits = removeWhitespace(text).replace(/^"(.*)"$/, '$1');
  const [, hex] = HEX.exec(digits) ?? [];
  if (hex !== undefined && hex.length % 2 === 0) return Buffer.from(hex, 'hex');
  const isBase64 = (BASE64.test(digits) || BASE64_URL.test(digits)) && digits.length % 4 !== 1;
  return isBase64 ? Buffer.from(digits, 'base64') : undefined;
}

/** Decodes input that may be binary, or PEM with its owner's name in an old code page beside it. */
export function decodeLeniently(input: string | Uint8Array): string {
  if (typeof input === 'string') return input;
  try {
    return decodeText(input);
  } catch {
    return asBuffer(input).toString('latin1');
  }
}

/**
 * Reads a signature: its bytes, or the same in base64, hex or a PEM block. The chance that the
 * bytes of a real signature look like one of these is below 2^-100.
 * @throws InputError for JSON, and for damaged PEM
 */
export function readSignature(input: string | Uint8Array): Buffer {
  const text = decodeLeniently(input);
  if (/^\s*\{\s*"\w+"\s*:/.test(text)) {
    throw new InputError('it is a JSON document; give only the signature from it');
  }
  return parsePem(text)[0]?.der ?? parseEncodedBytes(text) ?? Buffer.from(input);
}
