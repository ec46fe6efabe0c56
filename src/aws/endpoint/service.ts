import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { CredentialAttributes } from '../../audit/api-call.js';
import type { Call } from '../../core/call.js';
import type { HeaderValues } from '../../protocol/aws/canonical-request.js';
import type { AccessKey } from '../../auth/callers/credentials.js';
import type { Principal } from '../../auth/principal.js';
import type { RequestOrigin } from '../../auth/request-origin.js';

/** The caller and region established by a request's signature. */
export interface AwsCaller {
  readonly principal: Principal;
  readonly region: string;
  readonly origin: RequestOrigin;
  /** for the audit log */
  readonly credentials?: CredentialAttributes | undefined;
}

export function toAwsCaller(
  { id: accessKeyId, principal }: AccessKey,
  region: string,
  origin: RequestOrigin,
): AwsCaller {
  const { issuedAtMs, sourceIdentity } = principal.session ?? {};
  return { principal, region, origin, credentials: { accessKeyId, issuedAtMs, sourceIdentity } };
}

/** One AWS service offered by the server. */
export interface AwsService {
  /** the prefix of `X-Amz-Target` in its requests */
  readonly target: string;
  /** its name in credential scopes */
  readonly signingName: string;
  /** whether its operations enforce the call's deadline themselves */
  readonly keepsDeadlines?: boolean;
  /** whether the response to an action has no body, not even `{}` */
  readonly isSilent?: (action: string) => boolean;
  /** whether a request may take as long as the generation of a key */
  readonly isSlow?: (action: string, params: unknown) => boolean;
  /** returns its operations, which may be loaded lazily to speed up the daemon's startup */
  readonly load: () => AwsOperations | Promise<AwsOperations>;
}

/** One AWS service that speaks the Query protocol. */
export interface AwsQueryService extends Omit<AwsService, 'target'> {
  /** the API version that its requests name */
  readonly version: string;
  /** the XML namespace of its responses */
  readonly namespace: string;
}

export interface AwsOperations {
  /**
   * Authorizes, runs and audits one request.
   * @param params as received
   * @throws KeyspanError with an AWS code
   */
  perform(action: string, params: unknown, caller: AwsCaller, call: Call): Promise<object>;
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

const MAPPED = '::ffff:';
/**
 * Returns the client's IP address. An IPv6 socket reports an IPv4 address as `::ffff:10.0.0.1`,
 * which would not match any policy.
 */
const getSourceIp = ({ remoteAddress: address }: Socket): string | undefined =>
  address?.startsWith(MAPPED) ? address.slice(MAPPED.length) : address;

export function readOrigin(
  socket: Socket,
  headers: HeaderValues,
  { trustServiceHeader = false }: { readonly trustServiceHeader?: boolean } = {},
): RequestOrigin {
  const [userAgent] = headers.get('user-agent') ?? [];
  // an object literal is faster than a spread, and this runs for every request
  const direct = { sourceIp: getSourceIp(socket), isSecure: isSecure(socket), userAgent };
  if (!trustServiceHeader) return direct;
  const claimed = (name: keyof typeof ORIGIN_HEADERS): string | undefined => {
    const values = headers.get(ORIGIN_HEADERS[name]);
    // a repeated header is ignored
    return values?.length === 1 ? values[0] : undefined;
  };
  const [viaService, sourceArn] = [claimed('viaService'), claimed('sourceArn')];
  return { ...direct, viaService, sourceArn, sourceVpc: claimed('sourceVpc') };
}
