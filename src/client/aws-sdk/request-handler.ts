// Turns the SDK's HTTP requests into calls, and their outcomes into HTTP responses.
import { randomUUID } from 'node:crypto';
import { decodeUtf8 } from '../../core/bytes.js';
import { isInternal, isKeyspanError } from '../../core/errors.js';
import {
  findStatus,
  formatJsonError,
  formatJsonResult,
  JSON_CONTENT_TYPE,
} from '../../protocol/aws-json-responses.js';
import { isMutating } from '../../protocol/aws/kms.js';
import { toStandardSignal } from '../calls/signals.js';
import type { CallOptions, SdkAnswer } from '../requests.js';
import { ServiceError } from '../service-error.js';
import { readKmsAction, requireDestination, type Destination } from './request-checks.js';
import type { SdkRequest, SdkResponse, SdkSendOptions } from './sdk-types.js';

export interface SdkTransport extends Destination {
  call(action: string, params: object, options: CallOptions): Promise<SdkAnswer>;
}

/** The SDK gives all attempts of one command the same value. */
const INVOCATION_ID = 'amz-sdk-invocation-id';

/** The handler has no `destroy`, because other clients of the SDK may share the connection. */
export const createRequestHandler = (transport: SdkTransport) => ({
  async handle(
    request: SdkRequest,
    { abortSignal, requestTimeout }: SdkSendOptions = {},
  ): Promise<{ response: SdkResponse }> {
    const action = readKmsAction(request);
    requireDestination(request, transport);
    const { headers, body = '{}' } = request;
    const params = JSON.parse(typeof body === 'string' ? body : decodeUtf8(body)) as object;
    const signal = abortSignal && toStandardSignal(abortSignal);
    const options = {
      ...(isMutating(action) && { token: (headers[INVOCATION_ID] ??= randomUUID()) }),
      ...(signal && { signal }),
      ...(requestTimeout && { timeoutMs: requestTimeout }),
    };
    try {
      const { result, requestId } = await transport.call(action, params, options);
      return { response: toResponse(200, formatJsonResult(result), requestId) };
    } catch (error) {
      if (signal?.aborted) throw toAbortError(signal.reason);
      return { response: toErrorResponse(error) };
    }
  },
  // the SDK passes settings for HTTP through these
  updateHttpClientConfig: (): void => undefined,
  httpHandlerConfigs: (): object => ({}),
});

function toResponse(statusCode: number, json: string, requestId?: string): SdkResponse {
  const headers: SdkResponse['headers'] = { 'content-type': JSON_CONTENT_TYPE };
  if (requestId !== undefined) headers['x-amzn-requestid'] = requestId;
  return { statusCode, headers, body: Buffer.from(json) };
}

/** @throws the error itself, unless it has one of AWS's codes */
function toErrorResponse(error: unknown): SdkResponse {
  if (error instanceof ServiceError) {
    return toResponse(findStatus(error.code), formatJsonError(error), error.requestId);
  }
  if (!isKeyspanError(error) || isInternal(error.code)) throw error;
  // the client validates nothing but the size
  const code = error.code === 'ValidationException' ? 'RequestEntityTooLargeException' : error.code;
  return toResponse(findStatus(code), formatJsonError({ code, message: error.message }));
}

/** Applications and the SDK's retries recognize it by its name. */
const toAbortError = (cause: unknown): Error =>
  Object.assign(new Error('Request aborted', { cause }), { name: 'AbortError' });
