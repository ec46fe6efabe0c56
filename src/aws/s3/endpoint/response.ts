import type { ServerResponse } from 'node:http';
import { LIMITS } from '../../../core/limits.js';
import type { S3Error } from '../errors.js';
import { formatDocument } from '../formats/xml-writer.js';
import type { ByteStream, S3Response } from '../request.js';
import { waitFor } from './request-body.js';

/**
 * An object's content is chosen by whoever wrote it. In a browser it must not run as a page of this
 * machine, which may call Keyspan (aws/endpoint/web-page.ts).
 */
const UNTRUSTED = { 'Content-Security-Policy': 'sandbox' };

export function toErrorResponse(
  { status, code: Code, message: Message, options }: S3Error,
  { requestId: RequestId, isControl }: { requestId: string; isControl: boolean },
): S3Response {
  const fields = { Code, Message, ...options.details };
  const document = isControl
    ? { ErrorResponse: { Error: fields, RequestId } }
    : { Error: { ...fields, RequestId } };
  const connection = Code === 'RequestTimeout' ? 'close' : undefined;
  return { status, headers: { ...options.headers, connection }, body: formatDocument(document) };
}

/** @throws the stream's error, after which the connection must be closed */
export async function send(
  response: ServerResponse,
  { status = 200, headers = {}, body }: S3Response,
  requestId: string,
): Promise<void> {
  if (typeof body === 'object') {
    await using stream = body;
    writeHead(response, status, { ...UNTRUSTED, ...headers }, requestId);
    return await sendStream(response, stream);
  }
  const bytes = Buffer.from(body ?? '');
  const own = {
    'Content-Type': body === undefined ? undefined : 'application/xml',
    ...headers,
    'Content-Length':
      headers['Content-Length'] ?? (HAS_NO_BODY.has(status) ? undefined : bytes.length),
  };
  writeHead(response, status, own, requestId);
  response.end(bytes);
}

const HAS_NO_BODY: ReadonlySet<number> = new Set([204, 304]);

/** Content-Length must come last: node:http re-encodes a Content-Disposition that follows it. */
function writeHead(
  response: ServerResponse,
  status: number,
  headers: NonNullable<S3Response['headers']>,
  requestId: string,
): void {
  const flat = ['x-amz-request-id', requestId];
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat.push(name, String(value));
  }
  response.writeHead(status, flat);
}

async function sendStream(response: ServerResponse, stream: ByteStream): Promise<void> {
  for await (const chunk of stream) {
    if (response.destroyed) return;
    if (response.write(chunk)) continue;
    const isInTime = await waitFor(response, 'drain', LIMITS.s3_download_stall_ms);
    if (!isInTime) return void response.destroy();
  }
  response.end();
}
