import type { IncomingMessage, ServerResponse } from 'node:http';
import { newRequestId } from '../../core/ids.js';
import type { Received } from './codec.js';
import { detectProtocol, RPC_PROTOCOLS } from './protocols.js';
import { queryError } from './query-codec.js';
import { readHead } from './request-head.js';
import { sendAnswer } from './response-body.js';
import { NO_BODY, toAnswer, type AwsAnswer } from './response.js';
import { formatS3Error, isS3Request } from './s3-requests.js';
import { allowLocalPage } from './web-page.js';

/** Statuses that AWS's SDKs retry. */
const REASONS = {
  429: { code: 'ThrottlingException', s3Code: 'SlowDown' },
  503: { code: 'ServiceUnavailableException', s3Code: 'ServiceUnavailable' },
} as const;

/** Refuses a request that cannot enter the pipeline now, in the envelope of its service. */
export function askToRetry(
  request: IncomingMessage,
  response: ServerResponse,
  status: keyof typeof REASONS,
  message: string,
): void {
  const received = { requestId: newRequestId(), head: readHead(request), body: NO_BODY };
  if (allowLocalPage(received.head, response)) return;
  void sendAnswer(response, { ...encodeError(received, status, message), status });
}

function encodeError(received: Received, status: keyof typeof REASONS, message: string): AwsAnswer {
  const { head, requestId } = received;
  const { code, s3Code } = REASONS[status];
  const protocol = detectProtocol(head);
  if (protocol === 'query') return queryError({ code, message }, received);
  if (!isS3Request(head)) return RPC_PROTOCOLS[protocol].encodeError({ code, message }, received);
  const body = formatS3Error({ Code: s3Code, Message: message }, received);
  const answer = toAnswer(status, 'application/xml', body, requestId);
  answer.headers.push('x-amz-request-id', requestId);
  return answer;
}
