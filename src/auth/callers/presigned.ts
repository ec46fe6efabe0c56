import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { percentDecode, type HeaderValues } from '../../protocol/aws/canonical-request.js';
import { ALGORITHM } from '../../protocol/aws/signing.js';

/** A signature in the query string (AWS Signature Version 4, "Signing with query strings"). */
export interface Presigned {
  readonly credential: string;
  readonly signedHeaders: string;
  readonly signature: string;
  readonly date: string;
  readonly token: string | undefined;
  readonly expiresSeconds: number | undefined;
  /** the original query without the signature, which is what was signed */
  readonly query: string;
  readonly parameters: ReadonlyMap<string, string>;
}

const NEEDED = ['X-Amz-Credential', 'X-Amz-Signature', 'X-Amz-SignedHeaders', 'X-Amz-Date'];

/**
 * Parses the signature parameters of a query; `undefined` if there are none.
 * @throws IncompleteSignatureException for missing or invalid parameters
 */
export function readPresigned(query: string): Presigned | undefined {
  // fast path: most requests have no query
  if (!query.includes('X-Amz-')) return undefined;
  const pieces = query.split('&').filter((piece) => piece !== '');
  const parameters = new Map<string, string>();
  for (const piece of pieces) {
    const { name, value } = parseParameter(piece);
    const isDuplicate = name.startsWith('X-Amz-') && parameters.has(name);
    if (isDuplicate) throw incomplete(`The parameter ${name} must appear only once.`);
    parameters.set(name, value);
  }
  const algorithm = parameters.get('X-Amz-Algorithm');
  if (algorithm === undefined && !parameters.has('X-Amz-Signature')) return undefined;
  if (algorithm !== ALGORITHM) {
    const what = `Unsupported AWS 'algorithm': '${algorithm ?? ''}'`;
    throw incomplete(`${what} (only ${ALGORITHM} for now). `);
  }
  const missing = NEEDED.filter((name) => !parameters.get(name));
  if (missing.length > 0) {
    const messages = missing.map((name) => `AWS query-string parameters must include '${name}'.`);
    throw incomplete(messages.join(' '));
  }
  return {
    credential: parameters.get('X-Amz-Credential') ?? '',
    signedHeaders: parameters.get('X-Amz-SignedHeaders') ?? '',
    signature: parameters.get('X-Amz-Signature') ?? '',
    date: parameters.get('X-Amz-Date') ?? '',
    token: parameters.get('X-Amz-Security-Token'),
    expiresSeconds: readExpires(parameters.get('X-Amz-Expires')),
    query: pieces.filter((piece) => parseParameter(piece).name !== 'X-Amz-Signature').join('&'),
    parameters,
  };
}

/**
 * Returns the payload hash for a signature that does not cover the body. Such a signature is
 * accepted only if the body is empty, so that there is nothing to tamper with.
 */
export function unsignedPayload(
  parameters: ReadonlyMap<string, string>,
  headers: HeaderValues,
  body: Uint8Array,
): string | undefined {
  const payloadHash =
    parameters.get('X-Amz-Content-Sha256') ??
    // some signers move headers into the query without changing their case
    parameters.get('x-amz-content-sha256') ??
    headers.get('x-amz-content-sha256')?.join(',');
  return payloadHash === 'UNSIGNED-PAYLOAD' && body.length === 0 ? payloadHash : undefined;
}

function readExpires(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^-?\d{1,12}$/.test(text)) throw incomplete('X-Amz-Expires should be a number');
  const seconds = Number(text);
  if (seconds < 0) throw incomplete('X-Amz-Expires must be non-negative');
  if (seconds <= LIMITS.presigned_max_s) return seconds;
  const bound = `the given X-Amz-Expires must be less than ${LIMITS.presigned_max_s} seconds`;
  throw incomplete(`X-Amz-Expires must be less than a week (in seconds); i.e., ${bound}`);
}

function parseParameter(piece: string): { name: string; value: string } {
  const at = piece.indexOf('=');
  const [name, value] = at < 0 ? [piece, ''] : [piece.slice(0, at), piece.slice(at + 1)];
  return { name: percentDecode(name), value: percentDecode(value) };
}

export const incomplete = (message: string): KeyspanError =>
  new KeyspanError('IncompleteSignatureException', message);
