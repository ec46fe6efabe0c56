import { asBuffer } from '../../core/bytes.js';
import type { QuorumService } from './user-schemas.js';

/**
 * Tokens for quorum authentication and second factors: bytes from one HSM that a user's key signs
 * (SHA-256, PKCS #1 v1.5, RSA-2048). All tokens have the same length, so that the tokens of several
 * HSMs can be concatenated.
 */
export type TokenService = QuorumService | 'mfa';

/** The purpose of a token, as a byte. */
export const TOKEN_SERVICES = {
  user: 1,
  quorum: 2,
  cluster: 3,
  registration: 4,
  'key-usage': 5,
  'key-management': 6,
  mfa: 7,
} as const satisfies Record<TokenService, number>;

/** Prevents signatures from being reused for other purposes. The last byte is the version. */
const MAGIC = Buffer.from('KSTOKEN\u0001', 'latin1');

/** The parts of a token with their lengths in bytes. */
const PARTS = {
  magic: MAGIC.length,
  service: 1,
  hsm: 20,
  cluster: 24,
  username: 31,
  session: 8,
  boot: 16,
  key: 40,
  issued: 8,
  nonce: 57,
  mac: 32,
} as const;
type Part = keyof typeof PARTS;

const RANGES = new Map<Part, { begin: number; end: number }>();
let length = 0;
for (const [part, bytes] of Object.entries(PARTS) as [Part, number][]) {
  RANGES.set(part, { begin: length, end: length + bytes });
  length += bytes;
}
export const TOKEN_BYTES = length;
export const TOKEN_KEY_MAX_CHARS = PARTS.key;
export const TOKEN_NONCE_BYTES = PARTS.nonce;

function getPart(token: Uint8Array, part: Part): Buffer {
  const { begin = 0, end = 0 } = RANGES.get(part) ?? {};
  return asBuffer(token).subarray(begin, end);
}

const textIn = (token: Uint8Array, part: Part): string =>
  getPart(token, part).toString('latin1').replace(/\0+$/, '');

export interface TokenContent {
  readonly service: TokenService;
  readonly hsm: string;
  /** the cluster's family */
  readonly cluster: string;
  readonly username: string;
  /** the session that requested it; 0 before a login */
  readonly session: number;
  /** 32 hex digits */
  readonly boot: string;
  /** empty if the token is not for a key */
  readonly key: string;
  /** monotonic time of the HSM, in milliseconds */
  readonly issuedMs: number;
  readonly nonce: Uint8Array;
}

/** @param mac computes the MAC over the other fields */
export function encodeToken(content: TokenContent, mac: (body: Uint8Array) => Uint8Array): Buffer {
  const token = Buffer.alloc(TOKEN_BYTES);
  MAGIC.copy(getPart(token, 'magic'));
  getPart(token, 'service').writeUInt8(TOKEN_SERVICES[content.service]);
  for (const part of ['hsm', 'cluster', 'username', 'key'] as const) {
    getPart(token, part).write(content[part], 'latin1');
  }
  getPart(token, 'session').writeBigUInt64BE(BigInt(content.session));
  getPart(token, 'boot').write(content.boot, 'hex');
  getPart(token, 'issued').writeDoubleBE(content.issuedMs);
  getPart(token, 'nonce').set(content.nonce);
  getPart(token, 'mac').set(mac(getBody(token)));
  return token;
}

const getBody = (token: Uint8Array): Buffer =>
  asBuffer(token).subarray(0, RANGES.get('mac')?.begin);

/** The fields of a token. Only its HSM can verify the MAC. */
export interface ParsedToken {
  readonly service: number;
  readonly hsm: string;
  readonly username: string;
  readonly issuedMs: number;
  readonly body: Uint8Array;
  readonly mac: Uint8Array;
}

export function parseToken(token: Uint8Array): ParsedToken | undefined {
  if (token.length !== TOKEN_BYTES || !getPart(token, 'magic').equals(MAGIC)) return undefined;
  return {
    service: getPart(token, 'service').readUInt8(),
    hsm: textIn(token, 'hsm'),
    username: textIn(token, 'username'),
    issuedMs: getPart(token, 'issued').readDoubleBE(),
    body: getBody(token),
    mac: getPart(token, 'mac'),
  };
}

/** The HSM id in a token. Undefined for other data. */
export const readTokenHsmId = (token: Uint8Array): string | undefined => parseToken(token)?.hsm;

/** Returns a copy without the MAC, which its HSM refuses like a token that has been used. */
export function invalidateToken(token: Uint8Array): Uint8Array {
  const copy = Buffer.from(token);
  getPart(copy, 'mac').fill(0);
  return copy;
}

/** Splits concatenated tokens. Undefined for other data. */
export function splitTokens(data: Uint8Array): Uint8Array[] | undefined {
  if (data.length % TOKEN_BYTES !== 0) return undefined;
  const tokens = Array.from({ length: data.length / TOKEN_BYTES }, (_, at) =>
    data.subarray(at * TOKEN_BYTES, (at + 1) * TOKEN_BYTES),
  );
  return tokens.every((token) => parseToken(token) !== undefined) ? tokens : undefined;
}
