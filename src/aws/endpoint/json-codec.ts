import { isUtf8 } from 'node:buffer';
import { asBuffer, formatBase64 } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { toJson } from '../../protocol/keyspan/client-frames.js';
import type { Received } from './codec.js';
import { hasValidQuery, readTarget } from './request-head.js';
import { toAnswer, type AwsAnswer, type Failure } from './response.js';
import { findStatus, type RpcProtocol } from './rpc-codec.js';

const CONTENT_TYPE = 'application/x-amz-json-1.1';
const TARGET = /^([\w.]+)\.(\w+)$/;

/** AWS JSON 1.1, where `X-Amz-Target` names the service and the action. */
export const AWS_JSON: RpcProtocol = {
  encoding: 'json',
  readOperation(head) {
    const [, target = '', action = ''] = TARGET.exec(readTarget(head)) ?? [];
    return { target, action };
  },
  checkHead(head) {
    // the endpoint's URL may have a path
    const isAddressed = head.target === '/' || readTarget(head) !== '';
    if (head.method === 'POST' && isAddressed && hasValidQuery(head.target)) return;
    const message = 'A request must be a POST with the header X-Amz-Target, and without a query.';
    throw new KeyspanError('UnknownOperationException', message);
  },
  parse: parseJson,
  encodeResult: (result, { service, action, requestId }) =>
    toAnswer(200, CONTENT_TYPE, service.isSilent?.(action) ? '' : formatResult(result), requestId),
  encodeError: jsonError,
};

/** @throws SerializationException when the body is not a JSON document in UTF-8 */
function parseJson(body: Uint8Array): unknown {
  if (!isUtf8(body)) throw new KeyspanError('SerializationException', 'The body is not UTF-8.');
  try {
    return JSON.parse(asBuffer(body).toString('utf8'));
  } catch (cause) {
    throw new KeyspanError('SerializationException', 'The body is not JSON.', { cause });
  }
}

/** Blobs are written in base64. */
function formatResult(result: object): string {
  // a fast path for flat results: most blobs are top-level fields, and a replacer would be called
  // for every field
  const fields: Record<string, unknown> = {};
  let isPlain = true;
  // eslint-disable-next-line guard-for-in -- as fast as can be: answers are plain objects
  for (const name in result) {
    const value: unknown = (result as Record<string, unknown>)[name];
    const isBlob = value instanceof Uint8Array;
    fields[name] = isBlob ? formatBase64(value) : value;
    if (typeof value === 'object' && !isBlob) isPlain = false;
  }
  return isPlain ? JSON.stringify(fields) : toJson(result);
}

/**
 * Errors whose message field is spelled `Message`: CloudHSM's errors (CloudHSM V2 API), and AWS's
 * authorization error, which is raised before KMS sees the request.
 */
const CAPITAL_MESSAGE = /^(CloudHsm|AccessDeniedException$)/;

/** An empty message is omitted. */
export function jsonError(
  { code, message }: Failure,
  { requestId }: Pick<Received, 'requestId'>,
): AwsAnswer {
  const field = CAPITAL_MESSAGE.test(code) ? 'Message' : 'message';
  const body = JSON.stringify({ __type: code, ...(message !== '' && { [field]: message }) });
  return toAnswer(findStatus(code), CONTENT_TYPE, body, requestId);
}
