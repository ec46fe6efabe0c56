import type { ServerResponse } from 'node:http';
import { KeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import type { ErrorDetail } from '../core/errors/detail.js';
import { LIMITS } from '../core/limits.js';
import type { Logger } from '../core/logs/log.js';
import { encodeMessage } from '../protocol/keyspan/client-frames.js';
import { validate, type Schema } from '../protocol/schema.js';
import { readBody } from '../aws/endpoint/request-body.js';
import { decodeUtf8 } from '../core/bytes.js';

/**
 * Answers a POST request with a JSON body, in the format that the operator socket and the console
 * share.
 * @param perform undefined if the request names no known action
 */
export async function serveAction(
  response: ServerResponse,
  perform: ((params: unknown) => Promise<object>) | undefined,
  { log, sendsDetail = false }: { log: Logger; sendsDetail?: boolean },
): Promise<void> {
  try {
    if (response.req.method !== 'POST' || !perform) {
      return replyWithError(response, 404, new KeyspanError('UnknownOperationException'));
    }
    const body = await readBody(response.req, LIMITS.operator_body_max_bytes);
    if (!body) throw new KeyspanError('SerializationException');
    reply(response, 200, await perform(parseJson(body)));
  } catch (thrown) {
    const error = unwrapError(thrown);
    if (error instanceof KeyspanError) {
      return reply(response, 400, toErrorBody(error, sendsDetail ? error.detail : undefined));
    }
    log.error({ err: error }, 'an operator request failed');
    replyWithError(response, 500, new KeyspanError('InternalFailure'));
  }
}

/** @throws KeyspanError ValidationException */
export const readParams = (action: string, schema: Schema<unknown>, value: unknown): unknown =>
  validate(schema, value, (why) => new KeyspanError('ValidationException', `${action}: ${why}`));

export const toErrorBody = ({ code, message }: KeyspanError, detail?: ErrorDetail): object => ({
  error: { code, message, ...(detail && { detail }) },
});

export const replyWithError = (to: ServerResponse, status: number, error: KeyspanError): void =>
  reply(to, status, toErrorBody(error));

function reply(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${encodeMessage('keyspan.v1.json', body) as string}\n`);
}

function parseJson(body: Uint8Array): unknown {
  try {
    return body.length === 0 ? {} : JSON.parse(decodeUtf8(body));
  } catch {
    throw new KeyspanError('SerializationException', 'the body is not JSON in UTF-8');
  }
}
