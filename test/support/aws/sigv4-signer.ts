import { SignatureV4 } from '@smithy/signature-v4';
import { createHash, createHmac, type Hash, type Hmac } from 'node:crypto';
import { readHeaders, type WireRequest } from '../../../src/protocol/aws/canonical-request.js';

/** Adapts Node's SHA-256 for the SDK's signer. */
class Sha256 {
  readonly #hash: Hash | Hmac;

  constructor(secret?: string | ArrayBuffer | ArrayBufferView) {
    this.#hash = secret === undefined ? createHash('sha256') : createHmac('sha256', bytes(secret));
  }

  update(data: Uint8Array): void {
    this.#hash.update(data);
  }

  async digest(): Promise<Uint8Array> {
    return this.#hash.digest();
  }

  reset(): void {
    throw new Error('a hash can be used only once');
  }
}

const bytes = (secret: string | ArrayBuffer | ArrayBufferView): Uint8Array | string => {
  if (typeof secret === 'string') return secret;
  if (secret instanceof ArrayBuffer) return new Uint8Array(secret);
  return new Uint8Array(secret.buffer, secret.byteOffset, secret.byteLength);
};

export interface ToSign {
  readonly method: string;
  /** percent-encoded, as it will be sent */
  readonly path: string;
  /** not percent-encoded */
  readonly query?: Readonly<Record<string, string | string[]>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

export interface SigningOptions {
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly sessionToken?: string;
  readonly region?: string;
  readonly service?: string;
  readonly date?: Date;
  readonly applyChecksum?: boolean;
}

function createSigner(options: SigningOptions): SignatureV4 {
  const { accessKeyId = 'test', secretAccessKey = 'test', sessionToken } = options;
  return new SignatureV4({
    service: options.service ?? 'cloudhsm',
    region: options.region ?? 'us-east-1',
    credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
    sha256: Sha256,
    applyChecksum: options.applyChecksum ?? true,
  });
}

/** Presigns a request with AWS's own signer, which puts the signature into the query. */
export async function presigned(
  request: ToSign,
  options: SigningOptions & { readonly expiresIn?: number } = {},
): Promise<SentRequest> {
  const { method, path, query = {}, headers, body } = request;
  const { date, expiresIn = 900 } = options;
  const signed = await createSigner(options).presign(
    { method, protocol: 'http:', hostname: 'unused', path, query, headers, body },
    { expiresIn, ...(date && { signingDate: date }) },
  );
  const all = (signed.query ?? {}) as Record<string, string | string[]>;
  return onTheWire({ ...request, query: all }, signed.headers);
}

/**
 * Signs a request with AWS's own signer and returns its headers. Uses the root's access key by
 * default.
 */
export async function signedHeaders(
  request: ToSign,
  options: SigningOptions = {},
): Promise<Record<string, string>> {
  const { date } = options;
  const signer = createSigner(options);
  const { method, path, query, headers, body } = request;
  const signed = await signer.sign(
    { method, protocol: 'http:', hostname: 'unused', path, query: query ?? {}, headers, body },
    date ? { signingDate: date } : {},
  );
  return signed.headers;
}

/** A request as a client sends it, with header names and values alternating in one list. */
export interface SentRequest extends Omit<WireRequest, 'headers'> {
  readonly headers: readonly string[];
}

/** Converts a sent request to what an endpoint reads. */
export const received = (request: SentRequest): WireRequest => ({
  ...request,
  headers: readHeaders(request.headers),
});

/** Converts a request to its wire format, with the query encoded and the headers in a list. */
export function onTheWire(request: ToSign, headers: Readonly<Record<string, string>>): SentRequest {
  const pairs = Object.entries(request.query ?? {}).flatMap(([name, value]) =>
    [value].flat().map((one) => `${encodeURIComponent(name)}=${encodeURIComponent(one)}`),
  );
  const query = pairs.length === 0 ? '' : `?${pairs.join('&')}`;
  const { method, path, body } = request;
  return {
    method,
    target: `${path}${query}`,
    headers: Object.entries(headers).flat(),
    body: typeof body === 'string' ? Buffer.from(body) : body,
  };
}
