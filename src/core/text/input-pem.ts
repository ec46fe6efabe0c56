// The wrappers in which tools write binary values: PEM (RFC 7468), base64 and hex.
import { asBuffer } from '../bytes.js';
import { tryOr } from '../fallback.js';
import { listEncodedBytes, removeWhitespace } from './encoded-bytes.js';
import { decodeText, InputError, NOT_UTF8 } from './input-text.js';

export interface PemBlock {
  readonly label: string;
  readonly der: Buffer;
  /** the block has OpenSSL's traditional `Proc-Type: 4,ENCRYPTED` header */
  readonly isEncrypted: boolean;
}

const BEGIN = /-----BEGIN ([A-Z0-9 #]{1,40})-----/;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
/** UTF-16 without its mark, or UTF-32 */
const WIDE_TEXT = /^(?:\0\0\xfe\xff|\xff\xfe\0\0)?\0{0,3}(?:[\t\n\r -~]\0{1,3}){12}/;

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
 * Decodes input that may be binary, or PEM with its owner's name in an old code page beside it.
 * @throws InputError for text that would otherwise be taken for a key's or a signature's bytes
 */
export function decodeLeniently(input: string | Uint8Array): string {
  if (typeof input === 'string') return input;
  const text = tryOr(() => decodeText(input), undefined);
  if (text !== undefined) return text;
  const binary = asBuffer(input).toString('latin1');
  if (WIDE_TEXT.test(binary)) throw new InputError(`it ${NOT_UTF8}`);
  return binary;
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
  return parsePem(text)[0]?.der ?? listEncodedBytes(text)[0]?.bytes ?? Buffer.from(input);
}
