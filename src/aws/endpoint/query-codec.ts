import { verifySignature } from '../../auth/callers/sigv4.js';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { extractQuery } from '../../protocol/aws/canonical-request.js';
import { readQuery } from '../../protocol/aws/query.js';
import type { XmlFields } from '../../protocol/aws/xml.js';
import type { Codec, Received } from './codec.js';
import { IAM_API, QUERY_APIS, type QueryApi } from './query-dialects.js';
import { readSigningName } from './request-head.js';
import { publicError, toAnswer, type AwsAnswer, type Failure } from './response.js';
import { performAction, toAwsCaller, type ActionRequest, type AwsService } from './service.js';

interface QueryRequest extends ActionRequest {
  readonly api: QueryApi;
}

/** AWS's Query protocol and its dialect for EC2. The `Version` parameter names the service. */
export const queryCodec = (services: readonly AwsService[]): Codec<QueryRequest> => ({
  verify({ requestId, head, body, origin }, keys, nowMs) {
    const params = readQuery(extractQuery(head.target), body);
    const api = QUERY_APIS.find(({ version }) => version === params.get('Version'));
    const check = { keys, service: api?.signingName, nowMs };
    const { key, region } = verifySignature({ ...head, body }, check);
    const action = params.get('Action') ?? '';
    const service = services.find(({ signingName }) => signingName === api?.signingName);
    if (!api || !service) {
      const message = `Could not find operation ${action.slice(0, 128)} for this version`;
      throw new KeyspanError('UnknownOperationException', message);
    }
    return { requestId, api, service, action, params, caller: toAwsCaller(key, region, origin) };
  },
  perform: (request) => performAction(request, encodeResult),
  readAction(received) {
    const api = findQueryApi(received);
    return (
      api && { service: api.signingName, action: findParameter(received, 'Action') ?? 'Unknown' }
    );
  },
  toPublicError: publicError,
  encodeError: queryError,
});

/** Unlike `readQuery`, this accepts a malformed request. */
function findParameter({ head, body }: Received, name: string): string | null {
  const text = `${extractQuery(head.target)}&${asBuffer(body).toString('latin1')}`;
  return new URLSearchParams(text).get(name);
}

/** The API that a request names with its version, or else with its signature. */
export function findQueryApi(received: Received): QueryApi | undefined {
  const [version, signingName] = [
    findParameter(received, 'Version'),
    readSigningName(received.head),
  ];
  return (
    QUERY_APIS.find((api) => api.version === version) ??
    QUERY_APIS.find((api) => api.signingName === signingName)
  );
}

function encodeResult(result: object, { api, action, requestId }: QueryRequest): AwsAnswer {
  const { dialect, namespace } = api;
  const body = dialect.formatResult(action, result as XmlFields, { namespace, requestId });
  return toAnswer(200, 'text/xml', body, requestId);
}

export function queryError({ code, message: Message }: Failure, received: Received): AwsAnswer {
  const { requestId } = received;
  const { dialect, namespace } = findQueryApi(received) ?? IAM_API;
  const [Code, status] = dialect.errors[code as ErrorCode] ?? [code, 400];
  const body = dialect.formatError(status, { Code, Message }, { namespace, requestId });
  return toAnswer(status, 'text/xml', body, requestId);
}
