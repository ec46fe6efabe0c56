import { decodeCborItem } from '../../core/cbor/decode.js';
import { CborTime, encodeCborItem } from '../../core/cbor/encode.js';
import { KeyspanError } from '../../core/errors.js';
import { structure, type Shape } from '../../protocol/aws/shapes.js';
import type { Received } from './codec.js';
import { hasValidQuery, readTarget, type RequestHead } from './request-head.js';
import { toAnswer, type AwsAnswer, type Failure } from './response.js';
import type { Operation, RpcProtocol } from './rpc-codec.js';
import { findStatus } from '../../protocol/aws-json-responses.js';

const PROTOCOL_HEADER = 'smithy-protocol';
const PROTOCOL = 'rpc-v2-cbor';
const CONTENT_TYPE = 'application/cbor';
/** Only the last four segments count, because the endpoint's URL may have a path. */
const PATH = /\/service\/([\w.]+)\/operation\/(\w+)$/;

const CLOUDTRAIL = 'com.amazonaws.cloudtrail';
/** The namespaces of the services' models. */
const NAMESPACES: ReadonlyMap<string, string> = new Map([
  ['BaldrApiService', 'com.amazonaws.cloudhsmv2'],
  ['CloudTrail_20131101', CLOUDTRAIL],
  ['Logs_20140328', 'com.amazonaws.cloudwatchlogs'],
  ['TrentService', 'com.amazonaws.kms'],
]);

export const isCborRequest = ({ headers }: RequestHead): boolean =>
  headers.get(PROTOCOL_HEADER)?.includes(PROTOCOL) === true;

/** Smithy RPC v2 CBOR, where the path names the service and the action. */
export const RPC_V2_CBOR: RpcProtocol = {
  encoding: PROTOCOL,
  readOperation,
  checkHead(head) {
    if (
      head.method !== 'POST' ||
      !hasValidQuery(head.target) ||
      readOperation(head).action === ''
    ) {
      throw malformed('must be a POST to /service/SERVICE/operation/ACTION');
    }
    // otherwise the path and the header could name two actions
    if (
      readTarget(head) !== '' ||
      head.headers.has('x-amz-target') ||
      head.headers.has('x-amzn-target')
    ) {
      throw malformed('must not have the header X-Amz-Target or X-Amzn-Target');
    }
  },
  parse: parseCbor,
  encodeResult(result, { service, action, requestId }, operations) {
    if (service.isSilent?.(action)) {
      const headers = ['x-amzn-RequestId', requestId, PROTOCOL_HEADER, PROTOCOL];
      return { status: 200, headers: [...headers, 'content-length', '0'], body: '' };
    }
    const shape = structure(operations.findResultFields?.(action) ?? {});
    return toCborAnswer(200, toItem(result, shape), requestId);
  },
  encodeError: cborError,
};

const malformed = (rule: string): KeyspanError =>
  new KeyspanError('UnknownOperationException', `A request in ${PROTOCOL} ${rule}.`);

/** A service's name may have its namespace in front. */
function readOperation({ target: url }: RequestHead): Operation {
  const [, given = '', action = ''] = PATH.exec(url.split('?', 1)[0] ?? '') ?? [];
  const name = given.slice(given.lastIndexOf('.') + 1);
  return { target: given === `${NAMESPACES.get(name)}.${name}` ? name : given, action };
}

function parseCbor(body: Uint8Array, { headers }: RequestHead): unknown {
  try {
    const type = headers.get('content-type')?.join().split(';', 1)[0]?.trim().toLowerCase();
    if (type !== CONTENT_TYPE) throw new Error(`its Content-Type is not ${CONTENT_TYPE}`);
    const item = decodeCborItem(body, 'smithy');
    // the services would take it for an empty map
    if (item === null || item === undefined) throw new Error('it is null');
    return item;
  } catch (cause) {
    const message = `The body is not a CBOR map: ${(cause as Error).message}.`;
    throw new KeyspanError('SerializationException', message, { cause });
  }
}

/** Tags the times of a result, and leaves out fields without a value. */
function toItem(value: unknown, shape: Shape | undefined): unknown {
  if (typeof value === 'number' && shape?.kind === 'timestamp') {
    return new CborTime(Math.round(value * 1_000) / 1_000);
  }
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const itemShape = shape?.kind === 'list' || shape?.kind === 'map' ? shape.of : undefined;
  if (Array.isArray(value)) return value.map((one) => toItem(one, itemShape));
  const members = shape?.kind === 'structure' ? shape.members : undefined;
  const present = Object.entries(value).filter(([, one]) => one !== undefined && one !== null);
  return new Map(present.map(([name, one]) => [name, toItem(one, members?.[name] ?? itemShape)]));
}

/**
 * Names are case-sensitive here. The models of CloudHSM and CloudTrail spell the field `Message`,
 * but for an error outside the model, such as AccessDeniedException, the Go SDK reads `message`.
 */
function cborError({ code, message }: Failure, { head, requestId }: Received): AwsAnswer {
  const model = NAMESPACES.get(readOperation(head).target);
  const fields = code.startsWith('CloudHsm')
    ? { Message: message }
    : { message, ...(model === CLOUDTRAIL && { Message: message }) };
  const type = model === undefined ? code : `${model}#${code}`;
  return toCborAnswer(findStatus(code), { __type: type, ...(message !== '' && fields) }, requestId);
}

/** A client ignores the body of a response without the protocol's header. */
function toCborAnswer(status: number, item: unknown, requestId: string): AwsAnswer {
  const answer = toAnswer(status, CONTENT_TYPE, encodeCborItem(item), requestId);
  answer.headers.push(PROTOCOL_HEADER, PROTOCOL);
  return answer;
}
