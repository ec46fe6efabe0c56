import type { ErrorCode } from '../../core/errors.js';
import { EC2_XML, formatXml, QUERY_XML, type XmlFields } from '../../core/text/xml.js';

/** The responses of the Query protocol, which EC2 writes differently from IAM and STS. */
interface Dialect {
  readonly contentType: string;
  /** the names and HTTP statuses of errors, where they are not the code and 400 */
  readonly errors: Partial<
    Record<ErrorCode | 'ServiceUnavailableException', readonly [name: string, status: number]>
  >;
  formatResult(action: string, result: XmlFields, envelope: Envelope): string;
  formatError(status: number, error: XmlFields, envelope: Envelope): string;
}

interface Envelope {
  readonly namespace: string;
  readonly requestId: string;
}

/** See "Common Errors" in the API references of IAM and STS. */
const QUERY: Dialect = {
  contentType: 'text/xml',
  errors: {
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
    ServiceUnavailableException: ['ServiceUnavailable', 503],
    ThrottlingException: ['Throttling', 400],
    UnknownOperationException: ['InvalidAction', 400],
    UnrecognizedClientException: ['InvalidClientTokenId', 403],
    ValidationException: ['ValidationError', 400],
  },
  formatResult(action, result, { namespace, requestId: RequestId }) {
    const fields = Object.keys(result).length === 0 ? {} : { [`${action}Result`]: result };
    const content = { ...fields, ResponseMetadata: { RequestId } };
    return formatXml({ [`${action}Response xmlns="${namespace}"`]: content }, QUERY_XML);
  },
  formatError(status, error, { namespace, requestId: RequestId }) {
    const Error = { Type: status >= 500 ? 'Receiver' : 'Sender', ...error };
    return formatXml({ [`ErrorResponse xmlns="${namespace}"`]: { Error, RequestId } }, QUERY_XML);
  },
};

const EC2: Dialect = {
  contentType: 'text/xml;charset=UTF-8',
  errors: {
    AccessDeniedException: ['UnauthorizedOperation', 403],
    DryRunOperation: ['DryRunOperation', 412],
    ExpiredTokenException: ['RequestExpired', 400],
    IncompleteSignatureException: ['IncompleteSignature', 400],
    InternalFailure: ['InternalError', 500],
    InvalidSignatureException: ['AuthFailure', 401],
    MissingAuthenticationTokenException: ['AuthFailure', 401],
    RequestEntityTooLargeException: ['RequestEntityTooLarge', 413],
    SerializationException: ['MalformedQueryString', 400],
    ServiceUnavailableException: ['ServiceUnavailable', 503],
    ThrottlingException: ['RequestLimitExceeded', 503],
    UnauthorizedOperation: ['UnauthorizedOperation', 403],
    UnknownOperationException: ['InvalidAction', 400],
    UnrecognizedClientException: ['AuthFailure', 401],
  },
  formatResult: (action, result, { namespace, requestId }) =>
    formatXml({ [`${action}Response xmlns="${namespace}"`]: { requestId, ...result } }, EC2_XML),
  formatError: (_status, Error, { requestId: RequestID }) =>
    formatXml({ Response: { Errors: { Error }, RequestID } }, EC2_XML),
};

export interface QueryApi {
  readonly signingName: string;
  /** the API version that its requests name */
  readonly version: string;
  readonly namespace: string;
  readonly dialect: Dialect;
  /** actions that clients do not sign, none of which Keyspan has */
  readonly unsigned?: readonly string[];
}

/** The name and the HTTP status that an API gives an error, which an injected one has already. */
export const translateError = (
  { dialect }: QueryApi,
  code: string,
): readonly [name: string, status: number] =>
  dialect.errors[code as ErrorCode] ??
  Object.values(dialect.errors).find(([name]) => name === code) ?? [code, 400];

/** Also answers requests that name no known service. */
export const IAM_API: QueryApi = {
  signingName: 'iam',
  version: '2010-05-08',
  namespace: 'https://iam.amazonaws.com/doc/2010-05-08/',
  dialect: QUERY,
};

export const QUERY_APIS: readonly QueryApi[] = [
  IAM_API,
  {
    signingName: 'sts',
    version: '2011-06-15',
    namespace: 'https://sts.amazonaws.com/doc/2011-06-15/',
    dialect: QUERY,
    unsigned: ['AssumeRoleWithSAML', 'AssumeRoleWithWebIdentity'],
  },
  {
    signingName: 'ec2',
    version: '2016-11-15',
    namespace: 'http://ec2.amazonaws.com/doc/2016-11-15/',
    dialect: EC2,
  },
];

export const findApiByName = (name: string | undefined): QueryApi | undefined =>
  QUERY_APIS.find(({ signingName }) => signingName === name);
