import { verifySignature } from '../../auth/callers/sigv4.js';
import { KeyspanError, hasDefaultMessage } from '../../core/errors.js';
import { getAwsMessage } from '../../core/errors/aws-message.js';
import { describeMissingAction, missingAction } from '../codecs/missing-action.js';
import type { Encoding } from '../codecs/parser.js';
import type { Codec, Received } from './codec.js';
import type { RequestHead } from './request-head.js';
import { publicError, type AwsAnswer, type Failure } from './response.js';
import {
  auditFault,
  performAction,
  toAwsCaller,
  type ActionRequest,
  type AwsOperations,
  type AwsService,
} from './service.js';

/** What a request asks for. Both names are empty if it is malformed. */
export interface Operation {
  /** the service's name */
  readonly target: string;
  readonly action: string;
}

/** What differs between AWS JSON and Smithy RPC v2 CBOR, which serve the same services. */
export interface RpcProtocol {
  readonly encoding: Encoding;
  readOperation(head: RequestHead): Operation;
  /** @throws UnknownOperationException for a request that breaks the protocol's rules for HTTP */
  checkHead(head: RequestHead): void;
  /** @throws SerializationException */
  parse(body: Uint8Array, head: RequestHead): unknown;
  readonly encodeResult: (
    result: object,
    request: ActionRequest,
    operations: AwsOperations,
  ) => AwsAnswer;
  encodeError(error: Failure, received: Received): AwsAnswer;
}

export function rpcCodec(
  protocol: RpcProtocol,
  services: readonly AwsService[],
): Codec<ActionRequest> {
  const { encoding, encodeResult } = protocol;
  const findService = (target: string): AwsService | undefined =>
    services.find((one) => one.target === target);
  return {
    verify({ requestId, head, body, origin }, keys, nowMs) {
      protocol.checkHead(head);
      const { method, target: url, headers } = head;
      const { target, action } = protocol.readOperation(head);
      const service = findService(target);
      const { key, region } = verifySignature(
        { method, target: url, headers, body },
        { keys, service: service?.signingName, nowMs, acceptsUnsignedHeaders: true },
      );
      if (!service) {
        throw action === ''
          ? new KeyspanError('UnknownOperationException')
          : missingAction(`${target}.${action}`);
      }
      const caller = toAwsCaller(key, region, origin);
      const params = body.length === 0 ? {} : protocol.parse(body, head);
      return { requestId, service, action, params, encoding, caller };
    },
    perform: (request, intercept) => performAction(request, encodeResult, intercept),
    auditFault,
    readAction({ head }) {
      const { target, action } = protocol.readOperation(head);
      const service = findService(target);
      return service && { service: service.signingName, action };
    },
    readArguments: ({ params, caller: { region, principal, credentials } }) => ({
      params,
      region,
      account: principal.account,
      accessKeyId: credentials?.accessKeyId,
    }),
    toPublicError: publicError,
    encodeError(error, received) {
      // for Keyspan's own clients it is a typing error, but AWS may have added the action
      const isBare = error.code === 'UnknownOperationException' && hasDefaultMessage(error);
      const { action } = protocol.readOperation(received.head);
      const message =
        isBare && action !== '' ? describeMissingAction(action) : getAwsMessage(error);
      return protocol.encodeError({ code: error.code, message }, received);
    },
  };
}
