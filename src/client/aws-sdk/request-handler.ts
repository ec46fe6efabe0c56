// Turns the SDK's HTTP requests into calls, and their outcomes into HTTP responses.
import { randomUUID } from 'node:crypto';
import { isInternal, isKeyspanError } from '../../core/errors.js';
import { getAwsMessage } from '../../core/errors/aws-message.js';
import { findStatus } from '../../protocol/aws-json-responses.js';
import { isMutating } from '../../protocol/aws/kms.js';
import { toStandardSignal } from '../calls/signals.js';
import type { CallOptions, SdkAnswer } from '../requests.js';
import { ServiceError } from '../service-error.js';
import { findProtocol, type SdkProtocol } from './protocols.js';
import { requireDestination, requireKmsAction, type Destination } from './request-checks.js';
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
    const protocol = findProtocol(request);
    const action = requireKmsAction(protocol.readAction(request));
    requireDestination(request, transport);
    const { headers, body } = request;
    const params = body === undefined ? {} : (protocol.readParams(body) as object);
    const signal = abortSignal && toStandardSignal(abortSignal);
    const options = {
      ...(isMutating(action) && { token: (headers[INVOCATION_ID] ??= randomUUID()) }),
      ...(signal && { signal }),
      ...(requestTimeout && { timeoutMs: requestTimeout }),
    };
    try {
      const { result, requestId } = await transport.call(action, params, options);
      const encoded = protocol.encodeResult(result, action);
      return { response: toResponse(protocol, 200, encoded, requestId) };
    } catch (error) {
      if (signal?.aborted) throw toAbortError(signal.reason);
      return { response: toErrorResponse(protocol, error) };
    }
  },
  // the SDK passes settings for HTTP through these
  updateHttpClientConfig: (): void => undefined,
  httpHandlerConfigs: (): object => ({}),
});

function toResponse(
  protocol: SdkProtocol,
  statusCode: number,
  body: Uint8Array,
  requestId?: string,
): SdkResponse {
  const headers = { ...protocol.headers };
  if (requestId !== undefined) headers['x-amzn-requestid'] = requestId;
  return { statusCode, headers, body };
}

/** @throws the error itself, unless it has one of AWS's codes */
function toErrorResponse(protocol: SdkProtocol, error: unknown): SdkResponse {
  if (error instanceof ServiceError) {
    const { code, requestId } = error;
    const body = protocol.encodeError({ code, message: getAwsMessage(error) });
    return toResponse(protocol, findStatus(code), body, requestId);
  }
  if (!isKeyspanError(error) || isInternal(error.code)) throw error;
  // the client validates nothing but the size
  const code = error.code === 'ValidationException' ? 'RequestEntityTooLargeException' : error.code;
  const body = protocol.encodeError({ code, message: error.message });
  return toResponse(protocol, findStatus(code), body);
}

/** Applications and the SDK's retries recognize it by its name. */
const toAbortError = (cause: unknown): Error =>
  Object.assign(new Error('Request aborted', { cause }), { name: 'AbortError' });
