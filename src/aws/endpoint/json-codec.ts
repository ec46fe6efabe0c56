import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import {
  findStatus,
  formatJsonError,
  formatJsonResult,
  JSON_CONTENT_TYPE,
} from '../../protocol/aws-json-responses.js';
import type { Received } from './codec.js';
import { hasValidQuery, readTarget } from './request-head.js';
import { toAnswer, type AwsAnswer, type Failure } from './response.js';
import type { RpcProtocol } from './rpc-codec.js';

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
    toAnswer(
      200,
      JSON_CONTENT_TYPE,
      service.isSilent?.(action) ? '' : formatJsonResult(result),
      requestId,
    ),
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

export function jsonError(failure: Failure, { requestId }: Pick<Received, 'requestId'>): AwsAnswer {
  return toAnswer(findStatus(failure.code), JSON_CONTENT_TYPE, formatJsonError(failure), requestId);
}
