// The one reader of text that may be hex or base64.
import { asBuffer } from '../bytes.js';

/** One way to read a text as bytes. */
export interface EncodedBytes {
  readonly encoding: 'hex' | 'base64';
  readonly bytes: Buffer;
  /**
   * Whether it has only the digits and padding of RFC 4648's standard alphabets, and white space.
   * A secret must, because nearly any password is also URL-safe base64 without padding.
   */
  readonly isStandard: boolean;
}

const HEX = /^(0x)?([\da-f]+)$/i;
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/;
const BASE64_URL = /^[\w-]+={0,2}$/;

/** Removes white space, including line breaks that are still escaped as in a JSON string. */
export const removeWhitespace = (text: string): string => text.replaceAll(/\s|\\[nr]/g, '');

/**
 * Lists the ways to read a text, with any line breaks, and also in the quotes that the AWS CLI and
 * jq print. Hex comes first, because most hex is valid base64 too.
 */
export function listEncodedBytes(text: string): EncodedBytes[] {
  const digits = removeWhitespace(text).replace(/^"(.*)"$/, '$1');
  const isBare = !/["\\]/.test(text);
  const found: EncodedBytes[] = [];
  const [, prefix, hex] = HEX.exec(digits) ?? [];
  if (hex !== undefined && hex.length % 2 === 0) {
    found.push({ encoding: 'hex', bytes: Buffer.from(hex, 'hex'), isStandard: isBare && !prefix });
  }
  if ((BASE64.test(digits) || BASE64_URL.test(digits)) && digits.length % 4 !== 1) {
    const isStandard = isBare && BASE64.test(digits) && digits.length % 4 === 0;
    found.push({ encoding: 'base64', bytes: Buffer.from(digits, 'base64'), isStandard });
  }
  return found;
}

/** For a field of a request that may hold text by mistake. */
export const listEncodedInBlob = (blob: Uint8Array): EncodedBytes[] =>
  listEncodedBytes(asBuffer(blob).toString('latin1'));
