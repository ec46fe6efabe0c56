import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { CredentialAttributes } from '../../audit/api-call.js';
import type { FaultedRequest } from '../../audit/audited-service.js';
import type { Call } from '../../core/call.js';
import { deadlineIn, within } from '../../core/deadline.js';
import type { InjectedError } from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import type { HeaderValues } from '../../protocol/aws/canonical-request.js';
import type { Encoding } from '../codecs/parser.js';
import type { Fields } from '../../protocol/aws/shapes.js';
import type { AccessKey } from '../../auth/callers/credentials.js';
import type { Principal } from '../../auth/principal.js';
import type { RequestOrigin, VpcEndpoint } from '../../auth/request-origin.js';
import type { Intercept } from './codec.js';
import type { AwsAnswer } from './response.js';
import { getPeerAddress } from '../../core/network/server.js';

/** The caller and region established by a request's signature. */
export interface AwsCaller {
  readonly principal: Principal;
  readonly region: string;
  readonly origin: RequestOrigin;
  /** for the audit log */
  readonly credentials?: CredentialAttributes | undefined;
  readonly breach?: AccessKey['breach'] | undefined;
}

export function toAwsCaller(
  { id: accessKeyId, principal, breach, isUnverified }: AccessKey,
  region: string,
  origin: RequestOrigin,
): AwsCaller {
  const { issuedAtMs, sourceIdentity } = principal.session ?? {};
  const credentials = { accessKeyId, issuedAtMs, sourceIdentity, isUnverified };
  return { principal, region, origin, credentials, breach };
}

/** One AWS service of the JSON and CBOR protocols, or of the Query protocol. */
export interface AwsService {
  /** its name in `X-Amz-Target` and in CBOR's paths; absent for the services of `QUERY_APIS` */
  readonly target?: string;
  /** its name in credential scopes */
  readonly signingName: string;
  /** whether its operations enforce the call's deadline themselves */
  readonly keepsDeadlines?: boolean;
  /** whether the response to an action has no body, not even `{}` */
  readonly isSilent?: (action: string) => boolean;
  /** whether a request may take minutes, as generating a key or reading a backup can */
  readonly isSlow?: (action: string, params: unknown) => boolean;
  /** returns its operations, which may be loaded lazily to speed up the daemon's startup */
  readonly load: () => AwsOperations | Promise<AwsOperations>;
}

export interface AwsOperations {
  /**
   * Authorizes, runs and audits one request.
   * @param params as received
   * @throws KeyspanError with an AWS code
   */
  perform(
    action: string,
    params: unknown,
    caller: AwsCaller,
    call: Call,
    encoding?: Encoding,
  ): Promise<object>;
  /** Audits a request without running it. */
  readonly auditFault?: (request: FaultedRequest<AwsCaller>) => void;
  /** The fields of an action's result, from which CBOR learns which numbers are times. */
  readonly findResultFields?: ((action: string) => Fields | undefined) | undefined;
}

/** A request whose signature has been verified. */
export interface ActionRequest {
  readonly requestId: string;
  readonly service: AwsService;
  readonly action: string;
  readonly params: unknown;
  /** JSON if absent */
  readonly encoding?: Encoding;
  readonly caller: AwsCaller;
}

/** Runs a request within its deadline. It also encodes the result, which saves an `await`. */
export async function performAction<R extends ActionRequest>(
  request: R,
  encode: (result: object, request: R, operations: AwsOperations) => AwsAnswer,
  intercept?: Intercept,
): Promise<AwsAnswer> {
  const { requestId, service, action, params, encoding, caller } = request;
  const loaded = service.load();
  // awaiting even a resolved promise costs a turn of the event loop
  const operations = loaded instanceof Promise ? await loaded : loaded;
  const isSlow = service.isSlow?.(action, params) === true;
  const { request_timeout_ms: usual, work_timeout_ms: long } = LIMITS;
  const deadline = deadlineIn(isSlow ? long : usual);
  const call = { requestId, deadline, ...(caller.breach && { breaches: [caller.breach] }) };
  const perform = (given: unknown): Promise<object> =>
    operations.perform(action, given, caller, call, encoding);
  const work = intercept ? intercept({ params, perform }) : perform(params);
  const result = await (service.keepsDeadlines ? work : within(work, deadline, action));
  return encode(result, request, operations);
}

export async function auditFault(request: ActionRequest, error: InjectedError): Promise<void> {
  const { requestId, service, action, params, encoding = 'json', caller } = request;
  const call = { requestId, deadline: deadlineIn(0) };
  (await service.load()).auditFault?.({ action, params, encoding, caller, call, error });
}

/**
 * headers in which a caller claims to come through a service, on behalf of a resource, or from a
 * VPC
 */
const ORIGIN_HEADERS = {
  viaService: 'x-keyspan-via-service',
  sourceArn: 'x-keyspan-source-arn',
  sourceVpc: 'x-keyspan-source-vpc',
} as const;

/** A plain HTTP request from this machine. */
export const LOCAL_ORIGIN: RequestOrigin = { sourceIp: '127.0.0.1', isSecure: false };

const isSecure = (socket: Socket): boolean => (socket as Partial<TLSSocket>).encrypted === true;

export interface OriginSettings {
  /**
   * whether to trust a caller's claim that it comes through another service (kms:ViaService); for
   * tests only
   */
  readonly trustServiceHeader?: boolean | undefined;
  readonly vpcEndpoint?: VpcEndpoint | undefined;
}

export function readOrigin(
  socket: Socket,
  headers: HeaderValues,
  { trustServiceHeader, vpcEndpoint }: OriginSettings = {},
): RequestOrigin {
  const userAgent = headers.get('user-agent')?.[0];
  const referer = headers.get('referer')?.[0];
  // an object literal is faster than a spread, and this runs for every request
  const direct = {
    sourceIp: getPeerAddress(socket),
    isSecure: isSecure(socket),
    userAgent,
    referer,
    vpcEndpoint,
  };
  if (!trustServiceHeader) return direct;
  const claimed = (name: keyof typeof ORIGIN_HEADERS): string | undefined => {
    const values = headers.get(ORIGIN_HEADERS[name]);
    // a repeated header is ignored
    return values?.length === 1 ? values[0] : undefined;
  };
  const [viaService, sourceArn] = [claimed('viaService'), claimed('sourceArn')];
  // a service always calls KMS over TLS
  const isOverTls = direct.isSecure || viaService !== undefined;
  const origin = { ...direct, isSecure: isOverTls, viaService, sourceArn };
  const vpc = claimed('sourceVpc');
  if (vpc !== undefined) return { ...origin, vpcEndpoint: { vpc } };
  return viaService === undefined ? origin : { ...origin, vpcEndpoint: undefined };
}
