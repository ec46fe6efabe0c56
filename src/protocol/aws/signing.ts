import { createHmac, hash } from 'node:crypto';
import { canonicalRequest } from './canonical-request.js';

/** AWS Signature Version 4: signing, and the functions that verification shares with it. */
export const ALGORITHM = 'AWS4-HMAC-SHA256';
export const SCOPE_TERMINATOR = 'aws4_request';

/** The credential scope of a signature. */
export interface Scope {
  /** YYYYMMDD */
  readonly date: string;
  readonly region: string;
  readonly service: string;
}

/** Formats the scope as it appears in the string to sign and after the access key id. */
export const writeScope = ({ date, region, service }: Scope): string =>
  `${date}/${region}/${service}/${SCOPE_TERMINATOR}`;

/** Formats milliseconds since 1970 in ISO 8601's basic format; empty for an invalid date. */
export function basicDate(ms: number): string {
  if (Number.isNaN(ms)) return '';
  return new Date(ms)
    .toISOString()
    .replace(/\.\d{3}/, '')
    .replaceAll(/[-:]/g, '');
}

/** The signing key for one day, region and service ("Derive a signing key"). */
export const deriveSigningKey = (
  secretAccessKey: Uint8Array,
  { date, region, service }: Scope,
): Uint8Array =>
  [date, region, service, SCOPE_TERMINATOR].reduce<Uint8Array>(
    (secret, part) => createHmac('sha256', secret).update(part).digest(),
    Buffer.concat([Buffer.from('AWS4'), secretAccessKey]),
  );

/** Signs a Latin-1 string, and returns the signature in hex. */
export type Sign = (text: string) => string;

export function signWith(signingKey: Uint8Array): Sign {
  return (text) => createHmac('sha256', signingKey).update(text, 'latin1').digest('hex');
}

const BEYOND_ASCII = /[\u0080-\u00ff]/;

/**
 * The string to sign for a canonical request ("Create a string to sign"), in latin1.
 * @param date the request's time in ISO 8601's basic format
 * @param scope from `writeScope`
 */
export function stringToSign(canonical: string, date: string, scope: string): string {
  // hashing a string directly costs half as much as copying it first
  const bytes = BEYOND_ASCII.test(canonical) ? Buffer.from(canonical, 'latin1') : canonical;
  return `${ALGORITHM}\n${date}\n${scope}\n${hash('sha256', bytes, 'hex')}`;
}

const asBytes = (secret: string | Uint8Array): Uint8Array =>
  typeof secret === 'string' ? Buffer.from(secret, 'utf8') : secret;

/** An access key, with the field names of AWS's SDKs. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** for temporary credentials */
  readonly sessionToken?: string | undefined;
}

/** Like `Credentials`, but the secret may also be bytes, so that it can be wiped later. */
export interface SigningCredentials extends Omit<Credentials, 'secretAccessKey'> {
  readonly secretAccessKey: string | Uint8Array;
}

/**
 * Signs a request.
 * @param request its original target and its Host header; no body unless one is given
 * @returns the headers to add
 */
export function signingHeaders(
  request: {
    readonly method: string;
    readonly target: string;
    readonly host: string;
    readonly body?: Uint8Array;
    /** further headers to sign, with names in lower case */
    readonly headers?: Readonly<Record<string, string>>;
  },
  by: {
    readonly credentials: SigningCredentials;
    readonly region: string;
    readonly service: string;
    /** real time in milliseconds since 1970 */
    readonly nowMs: number;
  },
): Record<string, string> {
  const { method, target, host, body = new Uint8Array() } = request;
  const { accessKeyId, secretAccessKey, sessionToken } = by.credentials;
  const date = basicDate(by.nowMs);
  const scope = { date: date.slice(0, 8), region: by.region, service: by.service };
  const own = {
    ...request.headers,
    'x-amz-date': date,
    ...(sessionToken !== undefined && { 'x-amz-security-token': sessionToken }),
  };
  const sorted = Object.entries({ host, ...own }).sort(([a], [b]) => (a < b ? -1 : 1));
  const headers = new Map(sorted.map(([name, value]) => [name, [value]]));
  const names = [...headers.keys()].join(';');
  const canonical = canonicalRequest({ method, target, headers, body }, names);
  const sign = signWith(deriveSigningKey(asBytes(secretAccessKey), scope));
  const text = writeScope(scope);
  const signature = sign(stringToSign(canonical, date, text));
  const claim = `Credential=${accessKeyId}/${text}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...own, authorization: `${ALGORITHM} ${claim}` };
}
