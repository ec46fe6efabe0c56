import type { ErrorCode, KeyspanError } from '../../core/errors.js';
import { toXml } from '../../protocol/aws/query.js';
import type { ResponseContext } from './query-response.js';
import type { QueryResult } from './query-service.js';
import type { AwsAnswer } from './response.js';

/** EC2's names and HTTP statuses for errors, where they are not the code and 400. */
const NAMES: Partial<Readonly<Record<ErrorCode, readonly [name: string, status: number]>>> = {
  AccessDeniedException: ['UnauthorizedOperation', 403],
  DryRunOperation: ['DryRunOperation', 412],
  ExpiredTokenException: ['RequestExpired', 400],
  IncompleteSignatureException: ['IncompleteSignature', 400],
  InternalFailure: ['InternalError', 500],
  InvalidSignatureException: ['AuthFailure', 401],
  MissingAuthenticationTokenException: ['AuthFailure', 401],
  RequestEntityTooLargeException: ['RequestEntityTooLarge', 413],
  SerializationException: ['MalformedQueryString', 400],
  ThrottlingException: ['RequestLimitExceeded', 503],
  UnauthorizedOperation: ['UnauthorizedOperation', 403],
  UnknownOperationException: ['InvalidAction', 400],
  UnrecognizedClientException: ['AuthFailure', 401],
};
const DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';

/** Unlike other services of the Query protocol, EC2 has no element around its result. */
export function ec2Result(
  result: QueryResult,
  { action, namespace, requestId }: ResponseContext,
): AwsAnswer {
  const name = `${action}Response`;
  const content = toXml({ requestId, ...result }, 'item');
  return { status: 200, body: `${DECLARATION}<${name} xmlns="${namespace}">${content}</${name}>` };
}

export function ec2Error(
  { code, message: Message }: Pick<KeyspanError, 'code' | 'message'>,
  { requestId: RequestID }: Omit<ResponseContext, 'action'>,
): AwsAnswer {
  const [Code, status] = NAMES[code] ?? [code, 400];
  const content = toXml({ Response: { Errors: { Error: { Code, Message } }, RequestID } });
  return { status, body: DECLARATION + content };
}
