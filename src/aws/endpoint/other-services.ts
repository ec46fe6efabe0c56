import { encodeCborItem } from '../../core/cbor/encode.js';
import { describeMissingAction } from '../codecs/missing-action.js';
import { formatXml, REST_XML, type XmlFields } from '../../core/text/xml.js';
import { ROUTING_ADVICE } from '../../protocol/aws/routing-advice.js';
import { isCborRequest, RPC_V2_CBOR } from './cbor-codec.js';
import type { Received } from './codec.js';
import { findParameter, findQueryApi, queryError } from './query-codec.js';
import {
  findUnsignedService,
  isQueryRequest,
  readSigningName,
  readTarget,
} from './request-head.js';
import { toAnswer, type AwsAnswer } from './response.js';
import type { AwsService } from './service.js';

const TARGET_PREFIX = /^[\w.]{1,128}$/;
/** the relatives of S3 that sign under names of their own */
const S3 = /^s3(?:express|-object-lambda|-outposts)$/;
const XML_SERVICES: ReadonlySet<string> = new Set(['cloudfront', 'route53']);

const CODE = 'UnknownOperationException';
const EMULATED = 'KMS, CloudHSM, IAM, STS, S3 and parts of EC2, CloudWatch Logs and CloudTrail';

interface RefusedAnswer {
  readonly code: string;
  /** the service or action that Keyspan lacks */
  readonly name: string;
  readonly answer: AwsAnswer;
}

/**
 * `AWS_ENDPOINT_URL` sends every service to Keyspan. A request for one that Keyspan lacks is
 * refused in that service's protocol, because clients cannot show any other error to their users.
 * The signature is not verified: services sign in their own ways, and this reveals nothing.
 * @returns undefined unless the request is for such a service, or an action that is never signed
 */
export function refuseOtherService(
  received: Received,
  services: readonly AwsService[],
): RefusedAnswer | undefined {
  const { head } = received;
  const target = readTarget(head);
  const prefix = isCborRequest(head)
    ? RPC_V2_CBOR.readOperation(head).target
    : target.slice(0, Math.max(target.lastIndexOf('.'), 0));
  if (services.some((one) => one.target === prefix)) return undefined;
  const signed = readSigningName(head);
  if (isQueryRequest(head) && (signed === undefined || findQueryApi(received))) {
    return signed === undefined ? refuseUnsignedQuery(received) : undefined;
  }
  // some actions of other services, such as Cognito's logins, are not signed
  const name = signed ?? TARGET_PREFIX.exec(prefix)?.[0] ?? findUnsignedService(head);
  if (name === undefined || services.some((one) => one.signingName === name)) return undefined;
  return { code: CODE, name, answer: encodeRefusal(name, received) };
}

/** To ask for a signature would mislead a caller whose client never sends one. */
function refuseUnsignedQuery(received: Received): RefusedAnswer | undefined {
  const [action, version] = [findParameter(received, 'Action'), findParameter(received, 'Version')];
  const api = findQueryApi(received);
  if (!action || !version || (api && !api.unsigned?.includes(action))) return undefined;
  const hint = api
    ? 'It has no identity providers, so use AssumeRole.'
    : `Its only services are ${EMULATED}.`;
  const message = describeMissingAction(action, hint);
  return {
    code: CODE,
    name: action.slice(0, 128),
    answer: queryError({ code: CODE, message }, received),
  };
}

/** Says that Keyspan lacks the service, with a status that SDKs do not retry. */
function encodeRefusal(service: string, received: Received): AwsAnswer {
  const { head, requestId: RequestId } = received;
  const Message =
    `Keyspan does not emulate the AWS service "${service}", only ${EMULATED}. ` +
    `Give this client another endpoint. ${ROUTING_ADVICE}`;
  const xml = (status: number, root: XmlFields): AwsAnswer =>
    toAnswer(status, 'text/xml', formatXml(root, REST_XML), RequestId);
  // their control APIs have the errors of other XML services
  if (S3.test(service) && !head.headers.has('x-amz-account-id')) {
    return xml(501, { Error: { Code: 'NotImplemented', Message, RequestId } });
  }
  if (isQueryRequest(head) || S3.test(service) || XML_SERVICES.has(service)) {
    const Error = { Type: 'Sender', Code: 'InvalidAction', Message };
    return xml(400, { ErrorResponse: { Error, RequestId } });
  }
  if (isCborRequest(head)) {
    return RPC_V2_CBOR.encodeError({ code: CODE, message: Message }, received);
  }
  return encodeDocument(received, { __type: CODE, message: Message });
}

/** The error of AWS JSON 1.0 and 1.1, REST-JSON, and the older CBOR of Kinesis. */
function encodeDocument(
  { head: { headers }, requestId }: Received,
  error: { __type: string; message: string },
): AwsAnswer {
  const [given = ''] = headers.get('content-type') ?? [];
  const [awsType] = /^application\/x-amz-(?:json|cbor)-1\.[01]/.exec(given) ?? [];
  const type = awsType ?? 'application/json';
  const body = type.includes('cbor') ? encodeCborItem(error) : JSON.stringify(error);
  const answer = toAnswer(400, type, body, requestId);
  answer.headers.push('x-amzn-ErrorType', error['__type']);
  return answer;
}
