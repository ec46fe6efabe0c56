import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import type { Events } from '../../audit/events.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { asBuffer } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import { monotonic, type Clock } from '../../core/clock.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { verifySignature } from '../../auth/callers/sigv4.js';
import { explainPathDenial, isAllowedBy } from './tenants/metadata-access.js';
import type { XksTenant, XksTenants } from './tenants/tenants.js';
import { readHeaders } from '../../protocol/aws/canonical-request.js';
import { validate } from '../../protocol/schema.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import { readXksPath, XKS_SERVICE, type XksTarget } from '../../protocol/xks/operations.js';
import { XKS_REQUESTS, type XksRequests } from '../../protocol/xks/requests.js';
import { toXksRefusal, XksRefusal } from './failure.js';
import { HealthCheck } from './health.js';
import { decrypt, encrypt, getKeyMetadata } from './key-operations.js';
import { KeyUser } from './key-user.js';

export interface XksProxyOptions {
  readonly tenants: Pick<XksTenants, 'find' | 'all'>;
  /** the cluster of tenants that name none */
  readonly cluster: ServedCluster;
  /** @throws KeyspanError if the cluster was deleted */
  readonly findCluster: (id: string) => ServedCluster;
  readonly secrets: Pick<Secrets, 'getPassword'>;
  readonly clock: Pick<Clock, 'real'>;
  readonly events: Pick<Events, 'requestEvent' | 'refusalEvent'>;
  readonly log: Logger;
  /** Keyspan's version */
  readonly version: string;
}

/** A POST as it arrived. */
export interface ReceivedRequest {
  readonly request: Pick<IncomingMessage, 'method' | 'url' | 'rawHeaders' | 'socket'>;
  /** undefined if the body is too long */
  readonly body: Uint8Array | undefined;
  /** too many requests are in progress */
  readonly isFull: boolean;
}

type Answer = XksResponses[keyof XksResponses];

/** A request that passed signature verification and validation. */
interface VerifiedRequest {
  readonly tenant: XksTenant;
  readonly target: XksTarget;
  readonly params: XksRequests[keyof XksRequests];
}

interface ServedUser {
  readonly user: KeyUser;
  readonly check: HealthCheck;
}

/** The operations of the XKS proxy API, on the keys of the tenants' crypto-users. */
export class XksProxy implements Disposable {
  readonly #options: XksProxyOptions;
  readonly #users = new Map<string, ServedUser>();

  constructor(options: XksProxyOptions) {
    this.#options = options;
  }

  /** Whether at least one HSM is in service. */
  isServing(): boolean {
    return this.#options.cluster.isServing;
  }

  /** Logs in the users of all tenants, and logs out users that no longer have a tenant. */
  prepare(): void {
    const wanted = new Map(this.#options.tenants.all().map((one) => [nameUser(one), one]));
    for (const [name, { user }] of this.#users) {
      if (wanted.has(name)) continue;
      user.uses.retire();
      this.#users.delete(name);
    }
    for (const [name, tenant] of wanted) {
      this.#prepareUser(tenant).catch((error: unknown) => {
        this.#options.log.warn({ err: error, user: name }, 'the XKS proxy cannot use its keys yet');
      });
    }
  }

  async #prepareUser(tenant: XksTenant): Promise<void> {
    const call = { requestId: newRequestId(), deadline: deadlineIn(LIMITS.request_timeout_ms) };
    const { user } = this.#getUser(tenant);
    using _held = user.uses.hold();
    await user.prepare(call);
  }

  /** @throws XksRefusal */
  async perform(received: ReceivedRequest): Promise<Answer> {
    const begin = monotonic();
    let verified: VerifiedRequest;
    try {
      verified = this.#verify(received);
    } catch (error) {
      const failure = this.#toLoggedRefusal(error);
      const peer = received.request.socket.remoteAddress;
      this.#options.events.refusalEvent({ door: 'xks', peer, code: failure.errorName });
      throw failure;
    }
    // KMS waits only 250 ms, but other callers may wait longer while an HSM hangs
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const call: Call = { requestId: getRequestId(verified), deadline };
    try {
      const answer = await this.#answer(verified, call);
      this.#audit(verified, call, begin);
      return answer;
    } catch (error) {
      const failure = this.#toLoggedRefusal(error, call.requestId);
      this.#audit(verified, call, begin, failure);
      throw failure;
    }
  }

  /**
   * Verifies the signature first, so that errors reveal nothing about tenants, keys or parameters.
   */
  #verify({ request, body, isFull }: ReceivedRequest): VerifiedRequest {
    const { method = '', url = '', rawHeaders } = request;
    const target = readXksPath(url);
    if (!target) throw invalidPath();
    if (!body) throw new XksRefusal('UnsupportedOperationException', TOO_LARGE);
    if (isFull) throw new XksRefusal('ThrottlingException', 'Too many concurrent requests.');
    this.#options.cluster.requireCurrent();
    const wire = { method, target: url, headers: readHeaders(rawHeaders), body };
    const { tenants: keys, clock } = this.#options;
    const { tenant } = authenticated(() =>
      verifySignature(wire, { keys, service: XKS_SERVICE, nowMs: clock.real() }),
    ).key;
    if (tenant.uriPath !== target.uriPath) throw invalidPath();
    return { tenant, target, params: readParams(target, parseJson(body)) };
  }

  async #answer({ tenant, target, params }: VerifiedRequest, call: Call): Promise<Answer> {
    const { user, check } = this.#getUser(tenant);
    using _held = user.uses.hold();
    if (target.operation === 'GetHealthStatus') return await check.health(await user.session(call));
    const { operation, keyId } = target;
    const { requestMetadata: metadata } = params as XksRequests['GetKeyMetadata'];
    const request = { operation, keyId, metadata };
    if (tenant.policy && !isAllowedBy(tenant.policy, request)) {
      const cause = explainPathDenial(tenant.policy, request, tenant.uriPath);
      const message = `The policy of this path does not allow xks:${operation} for this caller.`;
      throw new XksRefusal('AccessDeniedException', message, { cause });
    }
    switch (operation) {
      case 'Encrypt':
        return await encrypt({ user, keyId, call, request: params as XksRequests['Encrypt'] });
      case 'Decrypt':
        return await decrypt({ user, keyId, call, request: params as XksRequests['Decrypt'] });
      case 'GetKeyMetadata':
        return await getKeyMetadata({
          user,
          keyId,
          call,
          request: params as XksRequests['GetKeyMetadata'],
        });
    }
  }

  #getUser(tenant: XksTenant): ServedUser {
    const known = this.#users.get(nameUser(tenant));
    if (known) return known;
    const { cluster: own, findCluster, version, log } = this.#options;
    const cluster = tenant.cluster === undefined ? own : findCluster(tenant.cluster);
    const password = (): Promise<string> => this.#getPassword(tenant);
    const user = new KeyUser({ cluster, username: tenant.user, password });
    const created = {
      user,
      check: new HealthCheck({ members: () => cluster.members, version, log }),
    };
    this.#users.set(nameUser(tenant), created);
    return created;
  }

  /** Returns the most recent password that any tenant has for this user. */
  async #getPassword(tenant: XksTenant): Promise<string> {
    const { tenants, secrets, cluster } = this.#options;
    const present = tenants.all().filter((one) => nameUser(one) === nameUser(tenant));
    // a request that is in progress may outlive its tenant
    const given = (present.length > 0 ? present : [tenant]).find(({ password }) => password);
    if (given?.password) return asBuffer(given.password).toString('utf8');
    return await secrets.getPassword(cluster.id, tenant.user);
  }

  /**
   * Converts an error to an XKS error. Internal errors are logged, because their cause is not sent
   * to KMS.
   */
  #toLoggedRefusal(error: unknown, requestId?: string): XksRefusal {
    const failure = toXksRefusal(error);
    if (failure.errorName === 'InternalException') {
      this.#options.log.error(
        { err: failure.cause ?? failure, requestId },
        'an XKS request failed',
      );
    }
    return failure;
  }

  #audit(
    { target, params: { requestMetadata: metadata }, tenant }: VerifiedRequest,
    { requestId, servedBy, refusedBy, hsmMs }: Call,
    begin: number,
    failure?: XksRefusal,
  ): void {
    this.#options.events.requestEvent({
      requestId,
      door: 'xks',
      principal: 'awsPrincipalArn' in metadata ? metadata.awsPrincipalArn : tenant.uriPath,
      action: target.operation,
      resource: target.operation === 'GetHealthStatus' ? tenant.uriPath : target.keyId,
      code: failure?.errorName,
      denial: failure?.errorName === 'AccessDeniedException' ? failure.cause : undefined,
      hsm: servedBy,
      refusedBy,
      latencyMs: monotonic() - begin,
      hsmMs,
    });
  }

  [Symbol.dispose](): void {
    for (const { user } of this.#users.values()) user[Symbol.dispose]();
    this.#users.clear();
  }
}

/** Users of different clusters may have the same name. */
const nameUser = ({ cluster, user }: XksTenant): string => (cluster ? `${cluster}/${user}` : user);

const TOO_LARGE = `A request must not exceed ${LIMITS.xks_body_max_bytes} bytes.`;

const invalidPath = (): XksRefusal =>
  new XksRefusal('InvalidUriPathException', 'These credentials are not valid for this path.');

/** @throws XksRefusal AuthenticationFailedException */
function authenticated<T>(verify: () => T): T {
  try {
    return verify();
  } catch (cause) {
    if (!isKeyspanError(cause) || cause.code.startsWith('Store')) throw cause;
    throw new XksRefusal('AuthenticationFailedException', cause.message, { cause });
  }
}

/** @throws XksRefusal ValidationException when the body is not JSON in UTF-8 */
function parseJson(body: Uint8Array): unknown {
  try {
    if (isUtf8(body)) return JSON.parse(asBuffer(body).toString('utf8'));
  } catch {
    // the parser's message could quote the plaintext
  }
  throw new XksRefusal('ValidationException', 'The body is not valid UTF-8 JSON.');
}

function readParams({ operation }: XksTarget, value: unknown): VerifiedRequest['params'] {
  const toError = (reason: string): Error =>
    new XksRefusal('ValidationException', `The request's ${reason}.`);
  return validate<VerifiedRequest['params']>(XKS_REQUESTS[operation], value, toError);
}

/** Uses the request id from KMS if it is well-formed, so that the logs of both sides match. */
function getRequestId({ params }: VerifiedRequest): string {
  const { kmsRequestId } = params.requestMetadata;
  return /^[\w-]{1,64}$/.test(kmsRequestId) ? kmsRequestId : newRequestId();
}
