import { encodeCborItem } from '../../core/cbor/encode.js';
import type { ErrorCode } from '../../core/errors.js';
import type { HeaderValues } from '../../protocol/aws/canonical-request.js';
import { toXml } from '../../protocol/aws/query.js';

/**
 * `AWS_ENDPOINT_URL` sends every service to Keyspan. A request for one that Keyspan lacks is
 * refused in that service's protocol, because clients cannot show any other error to their users.
 */

export interface OtherRequest {
  /** as `readSigningName` finds it, or else from `X-Amz-Target` */
  readonly service: string;
  readonly headers: HeaderValues;
  /** the request has the shape of the Query protocol */
  readonly isQuery: boolean;
  readonly requestId: string;
  /** for the JSON protocols and the audit log */
  readonly code: ErrorCode;
}

export interface Refusal {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** The end of a credential scope, in a header or percent-encoded in a query. */
const SCOPE = /(?:\/|%2F)([\w.-]{1,64})(?:\/|%2F)aws4_request/i;
/** the relatives of S3 that sign under names of their own */
const S3 = /^s3(?:express|-object-lambda|-outposts)$/;
const REST_XML: ReadonlySet<string> = new Set(['cloudfront', 'route53']);

/** The service that a request's signature names. The signature is not verified. */
export function readSigningName(headers: HeaderValues, url: string): string | undefined {
  const [authorization = url] = headers.get('authorization') ?? [];
  return SCOPE.exec(authorization)?.[1];
}

/** Says that Keyspan lacks the service, with a status that SDKs do not retry. */
export function refuseOtherService(request: OtherRequest): Refusal {
  const { service, headers, isQuery, requestId: RequestId } = request;
  const Message =
    `Keyspan does not emulate the AWS service "${service}", only KMS, CloudHSM, IAM, STS, ` +
    'S3 and part of EC2. Give this client another endpoint than Keyspan.';
  // their control APIs have the errors of other XML services
  const isS3Control = S3.test(service) && headers.has('x-amz-account-id');
  if (S3.test(service) && !isS3Control) {
    return xml(501, { Error: { Code: 'NotImplemented', Message, RequestId } });
  }
  const error = { Code: 'InvalidAction', Message };
  if (isQuery || isS3Control || REST_XML.has(service)) {
    return xml(400, { ErrorResponse: { Error: { Type: 'Sender', ...error }, RequestId } });
  }
  return document(request, Message);
}

const xml = (status: number, root: Parameters<typeof toXml>[0]): Refusal => ({
  status,
  headers: { 'content-type': 'text/xml' },
  body: `<?xml version="1.0" encoding="UTF-8"?>\n${toXml(root)}`,
});

/** The error of AWS JSON 1.0 and 1.1, REST-JSON, and their CBOR counterparts. */
function document({ headers: requestHeaders, code }: OtherRequest, message: string): Refusal {
  const [given = ''] = requestHeaders.get('content-type') ?? [];
  const [awsType] = /^application\/x-amz-(?:json|cbor)-1\.[01]/.exec(given) ?? [];
  const isSmithyCbor = requestHeaders.get('smithy-protocol')?.includes('rpc-v2-cbor') === true;
  const type = isSmithyCbor ? 'application/cbor' : (awsType ?? 'application/json');
  const error = { __type: code, message };
  return {
    status: 400,
    headers: {
      'content-type': type,
      ...(isSmithyCbor ? { 'smithy-protocol': 'rpc-v2-cbor' } : { 'x-amzn-ErrorType': code }),
    },
    body: type.includes('cbor') ? encodeCborItem(error) : JSON.stringify(error),
  };
}
