// What machines say to each other. Each call or tunnel is one HTTP/2 stream. Only daemons of the
// same version connect, so the values need no schemas and no versions of their own.
import type { Readable } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import { isErrorCode, isKeyspanError, KeyspanError } from '../../core/errors.js';
import { unwrapError } from '../../core/errors/suppressed.js';
import { readDetail } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';

/** A request with one response. The optional field exists only to carry the types. */
export interface Method<P, R> {
  readonly name: string;
  readonly signature?: (params: P) => R;
}

/** A stream of bytes in both directions. Its parameters are sent as JSON. */
export interface Tunnel<P> {
  readonly tunnel: string;
  readonly signature?: (params: P) => void;
}

export const PARAMS_HEADER = 'keyspan-params';
/** present if the request failed */
export const ERROR_HEADER = 'keyspan-error';

/** The default of 64 KiB would let one stream that is not being read hold up the others. */
export const SESSION_WINDOW_BYTES = 16 << 20;
export const SESSION_MEMORY_MB = 256;

export const encodeMessage = (value: unknown): Buffer => serialize(value);

/** @throws if the stream ends early or the message is too large */
export async function readMessage(stream: Readable): Promise<unknown> {
  const chunks: Buffer[] = [];
  let size = 0;
  // the stream's other direction stays open for the response
  for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > LIMITS.peer_message_max_bytes) throw new Error('the message is too large');
    chunks.push(chunk);
  }
  return deserialize(Buffer.concat(chunks));
}

const MESSAGE_MAX_CHARS = 4_096;

export function encodeError(thrown: unknown): string {
  const error = unwrapError(thrown);
  const known = isKeyspanError(error) ? error : new KeyspanError('InternalFailure');
  const { code, message, detail, awsMessage } = known;
  const cut = (text: string | undefined) => text?.slice(0, MESSAGE_MAX_CHARS);
  const text = JSON.stringify([code, cut(message), detail, cut(awsMessage)]);
  return Buffer.from(text).toString('base64');
}

export function decodeError(header: string): KeyspanError {
  const text = Buffer.from(header, 'base64').toString();
  const [code, message, detail, awsMessage] = JSON.parse(text) as [
    string,
    string,
    unknown,
    string | null,
  ];
  return new KeyspanError(isErrorCode(code) ? code : 'InternalFailure', message, {
    detail: readDetail(detail),
    awsMessage: awsMessage ?? undefined,
  });
}
