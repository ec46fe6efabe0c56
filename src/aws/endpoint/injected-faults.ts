import { isInjectedBefore, type ApplicationFaults } from '../../core/faults/application-faults.js';
import { SET_UP_USER_AGENT } from '../../protocol/keyspan/key-actions.js';
import type { Codec, Exchange, Intercept } from './codec.js';
import type { AwsAnswer } from './response.js';

/**
 * Performs a verified request with the fault that is due.
 * @throws InjectedError, DroppedResponse, or the service's error
 */
export async function performWithFaults(
  faults: ApplicationFaults,
  codec: Codec,
  { exchange, verified }: { readonly exchange: Exchange; readonly verified: object },
): Promise<AwsAnswer> {
  const { service, action } = codec.readAction(exchange) ?? {};
  const { requestId, request, origin } = exchange;
  const kms = codec.readArguments?.(verified);
  const isSetUp = origin.isSetUp === true || origin.userAgent === SET_UP_USER_AGENT;
  const ids = { requestId, invocationId: request.headers['amz-sdk-invocation-id']?.toString() };
  const call = { name: `${service}:${action}`, kms, ...ids, socket: request.socket, isSetUp };
  const { lists } = faults;
  const intercept: Intercept | undefined = lists && ((asked) => lists.answer(call, asked));
  let answer: AwsAnswer | undefined;
  try {
    return await faults.perform(
      call,
      async () => (answer = await codec.perform(verified, intercept)),
    );
  } catch (error) {
    if (isInjectedBefore(error)) await codec.auditFault(verified, error);
    // if the fault came after the work, nobody will send its stream
    const body = answer?.body;
    if (typeof body === 'object' && Symbol.asyncDispose in body) await body[Symbol.asyncDispose]();
    throw error;
  }
}
