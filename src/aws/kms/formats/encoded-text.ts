import { asBuffer } from '../../../core/bytes.js';

/** One way to read a blob as text that encodes other bytes. */
export interface DecodedText {
  readonly encoding: 'base64' | 'hexadecimal';
  readonly bytes: Buffer;
}

const BASE64 = /^[A-Za-z0-9+/_-]{2,}={0,2}$/;
const HEX = /^(?:[0-9a-f]{2})+$/i;

/**
 * Lists the ways to decode a blob that may be text. Any word looks like base64, so only the decoded
 * bytes can show that the blob was encoded.
 */
export function decodeText(blob: Uint8Array): DecodedText[] {
  // tools break long lines, and end the last one
  const text = asBuffer(blob).toString('latin1').trim().replaceAll(/\r?\n/g, '');
  const decoded: DecodedText[] = [];
  if (HEX.test(text)) decoded.push({ encoding: 'hexadecimal', bytes: Buffer.from(text, 'hex') });
  if (BASE64.test(text)) decoded.push({ encoding: 'base64', bytes: Buffer.from(text, 'base64') });
  return decoded;
}
