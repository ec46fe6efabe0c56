import type { ErrorCode, KeyspanError } from '../../core/errors.js';
import { toXml } from '../../protocol/aws/query.js';
import type { QueryResult } from './query-service.js';
import type { AwsAnswer } from './response.js';

/**
 * The names and HTTP statuses that IAM and STS use for errors (see "Common Errors" in their API
 * references).
 */
const NAMES: Partial<Readonly<Record<ErrorCode, readonly [name: string, status: number]>>> = {
  AccessDeniedException: ['AccessDenied', 403],
  DeleteConflict: ['DeleteConflict', 409],
  EntityAlreadyExists: ['EntityAlreadyExists', 409],
  ExpiredTokenException: ['ExpiredToken', 403],
  IncompleteSignatureException: ['IncompleteSignature', 400],
  InternalFailure: ['InternalFailure', 500],
  InvalidSignatureException: ['SignatureDoesNotMatch', 403],
  LimitExceededException: ['LimitExceeded', 409],
  MalformedPolicyDocumentException: ['MalformedPolicyDocument', 400],
  MissingAuthenticationTokenException: ['MissingAuthenticationToken', 403],
  NoSuchEntity: ['NoSuchEntity', 404],
  RequestEntityTooLargeException: ['RequestEntityTooLarge', 413],
  SerializationException: ['MalformedInput', 400],
  ThrottlingException: ['Throttling', 400],
  UnknownOperationException: ['InvalidAction', 400],
  UnrecognizedClientException: ['InvalidClientTokenId', 403],
  ValidationException: ['ValidationError', 400],
};

export interface ResponseContext {
  readonly action: string;
  readonly namespace: string;
  readonly requestId: string;
}

/** Encodes a result as XML. An action without a result returns only the request id. */
export function queryResult(result: QueryResult, answering: ResponseContext): AwsAnswer {
  const { action, namespace, requestId } = answering;
  const fields = Object.keys(result).length === 0 ? {} : { [`${action}Result`]: result };
  const content = toXml({ ...fields, ResponseMetadata: { RequestId: requestId } });
  const name = `${action}Response`;
  return { status: 200, body: `<${name} xmlns="${namespace}">${content}</${name}>` };
}

export function queryError(
  { code, message }: Pick<KeyspanError, 'code' | 'message'>,
  { namespace, requestId }: Omit<ResponseContext, 'action'>,
): AwsAnswer {
  const [name, status] = NAMES[code] ?? [code, 400];
  const Type = status >= 500 ? 'Receiver' : 'Sender';
  const Error = { Type, Code: name, Message: message };
  const content = toXml({ Error, RequestId: requestId });
  return {
    status,
    body: `<ErrorResponse xmlns="${namespace}">${content}</ErrorResponse>`,
  };
}
