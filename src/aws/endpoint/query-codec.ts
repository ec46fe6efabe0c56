import { getAwsMessage } from '../../core/errors/aws-message.js';
import { verifySignature } from '../../auth/callers/sigv4.js';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { extractQuery } from '../../protocol/aws/canonical-request.js';
import { missingAction } from '../codecs/missing-action.js';
import { readQuery } from '../codecs/query.js';
import type { XmlFields } from '../../core/text/xml.js';
import type { Codec, Received } from './codec.js';
import {
  findApiByName,
  IAM_API,
  QUERY_APIS,
  translateError,
  type QueryApi,
} from './query-dialects.js';
import { isQueryRequest, readSigningName, readTarget, type RequestHead } from './request-head.js';
import { publicError, toAnswer, type AwsAnswer, type Failure } from './response.js';
import {
  auditFault,
  performAction,
  toAwsCaller,
  type ActionRequest,
  type AwsService,
} from './service.js';

interface QueryRequest extends ActionRequest {
  readonly api: QueryApi;
}

const NOT_A_QUERY =
  'A request must go to the path /, either as a POST with the Content-Type ' +
  'application/x-www-form-urlencoded, or as a GET or POST with its Action in the query string.';

const NO_ACTION = 'The request names no Action.';
const VERSIONS = `It has only these versions of Query APIs: ${QUERY_APIS.map(
  ({ signingName, version }) => `${signingName} ${version}`,
).join(', ')}.`;

/** Whether a request uses the Query protocol, or should because of the service it is signed for. */
export const isForQueryCodec = (head: RequestHead): boolean =>
  readTarget(head) === '' &&
  (isQueryRequest(head) || findApiByName(readSigningName(head)) !== undefined);

/** AWS's Query protocol and its dialect for EC2. The `Version` parameter names the service. */
export const queryCodec = (services: readonly AwsService[]): Codec<QueryRequest> => ({
  verify({ requestId, head, body, origin }, keys, nowMs) {
    const params = readQuery(extractQuery(head.target), body);
    const api = QUERY_APIS.find(({ version }) => version === params.get('Version'));
    const check = { keys, service: api?.signingName, nowMs };
    const { key, region } = verifySignature(
      { ...head, body },
      { ...check, acceptsUnsignedHeaders: true },
    );
    if (!isQueryRequest(head)) throw new KeyspanError('UnknownOperationException', NOT_A_QUERY);
    const action = params.get('Action') ?? '';
    if (action === '') throw new KeyspanError('UnknownOperationException', NO_ACTION);
    const service = services.find(({ signingName }) => signingName === api?.signingName);
    if (!api || !service) throw missingAction(action, VERSIONS);
    return { requestId, api, service, action, params, caller: toAwsCaller(key, region, origin) };
  },
  perform: (request) => performAction(request, encodeResult),
  auditFault,
  readAction(received) {
    const api = findQueryApi(received);
    return (
      api && { service: api.signingName, action: findParameter(received, 'Action') ?? 'Unknown' }
    );
  },
  toPublicError: publicError,
  nameError: (code, received) => translateError(findQueryApi(received) ?? IAM_API, code)[0],
  encodeError: queryError,
});

/** Unlike `readQuery`, this accepts a malformed request. */
export function findParameter({ head, body }: Received, name: string): string | null {
  const text = `${extractQuery(head.target)}&${asBuffer(body).toString('latin1')}`;
  return new URLSearchParams(text).get(name);
}

/** The API that a request names with its version, or else with its signature. */
export function findQueryApi(received: Received): QueryApi | undefined {
  const version = findParameter(received, 'Version');
  return (
    QUERY_APIS.find((api) => api.version === version) ??
    findApiByName(readSigningName(received.head))
  );
}

function encodeResult(result: object, { api, action, requestId }: QueryRequest): AwsAnswer {
  const { dialect, namespace } = api;
  const body = dialect.formatResult(action, result as XmlFields, { namespace, requestId });
  return toAnswer(200, dialect.contentType, body, requestId);
}

export function queryError(error: Failure, received: Received): AwsAnswer {
  const Message = getAwsMessage(error);
  const { requestId } = received;
  const api = findQueryApi(received) ?? IAM_API;
  const { dialect, namespace } = api;
  const [Code, status] = translateError(api, error.code);
  const body = dialect.formatError(status, { Code, Message }, { namespace, requestId });
  return toAnswer(status, dialect.contentType, body, requestId);
}
