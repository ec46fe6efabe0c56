// A proxy may quote a secret or a signature in its answers. Neither may reach a report or a log.
import { asBuffer } from '../../core/bytes.js';
import type { ProxyAccess } from './signed-request.js';

const HIDDEN = '[secret hidden]';
/** A character of Base64 or hex, also with the escapes of JSON, URLs and HTML */
const CHARACTER = /[\w+/%\\-]|&#\w{2,4};|&plus;|&sol;/;
/** The end of a long line, and the indentation of the next line */
const WRAP = /(?:\r?\n|\\n)(?<=\S{60}\s{0,2}) */;
const WORD = new RegExp(`(?:${WRAP.source}|${CHARACTER.source})+`, 'g');
/** Bytes in hex, which spaces, colons or line ends may separate */
const HEX_BYTES = /[\da-f]{2}(?:(?:[\s:]|\\[rn]){0,8}[\da-f]{2}){15,}/gi;
/** A piece of this length identifies a secret that was cut short. */
const PIECE_CHARS = 16;
/**
 * Most of a signature or a signing key, including those that only the proxy has computed. It must
 * have a digit, because zeros in Base64 look like hex.
 */
const LONG_HEX = /(?=[a-f]{0,39}\d)[\da-f]{40,}/gi;

function listPieces(text: string): string[] {
  const length = text.length - PIECE_CHARS + 1;
  return Array.from({ length }, (_, at) => text.slice(at, at + PIECE_CHARS));
}

const removeEscapes = (word: string): string =>
  word
    .replaceAll(/(?:\\u00|%)([\da-f]{2})/gi, (_, hex: string) => Buffer.from(hex, 'hex').toString())
    .replaceAll(/&#(\w+);/g, (_, code: string) => String.fromCharCode(Number(`0${code}`)))
    .replaceAll('&plus;', '+')
    .replaceAll('&sol;', '/')
    .replaceAll(/\\[rn]?|\s/g, '');

/** Decodes from each of the four possible starts, because other text may precede the Base64. */
const decodeBase64 = (word: string): string =>
  [0, 1, 2, 3].map((start) => Buffer.from(word.slice(start), 'base64').toString('latin1')).join();

const decodeHex = (text: string): string =>
  Buffer.from(text.replaceAll(/[^\da-f]/gi, ''), 'hex').toString('latin1');

function hideSecret(text: string, secret: Buffer): string {
  const plain = secret.toString();
  const pieces = [plain, secret.toString('base64')].flatMap(listPieces);
  const hasPiece = (word: string): boolean => pieces.some((piece) => word.includes(piece));
  // a short secret is hidden only as a whole word, because it may be a part of any other word
  const isShortWord = plain.length < PIECE_CHARS && /^\w+$/.test(plain);
  const rest = isShortWord ? text : text.replaceAll(plain, HIDDEN);
  const withoutHex = rest.replaceAll(HEX_BYTES, (hex) => (hasPiece(decodeHex(hex)) ? HIDDEN : hex));
  return withoutHex.replaceAll(WORD, (escaped) => {
    const word = removeEscapes(escaped);
    if (word === plain || hasPiece(word)) return HIDDEN;
    const decoded = decodeBase64(word);
    return hasPiece(decoded) || decoded.match(LONG_HEX) ? HIDDEN : escaped;
  });
}

export function hideSecrets(
  text: string,
  { access, otherAccess }: { access: ProxyAccess; otherAccess?: ProxyAccess | undefined },
): string {
  let safe = hideSecret(text, asBuffer(access.secretAccessKey));
  if (otherAccess) safe = hideSecret(safe, asBuffer(otherAccess.secretAccessKey));
  return safe.replaceAll(LONG_HEX, (hex) => `[${hex.length} hex digits hidden]`);
}
