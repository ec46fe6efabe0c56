import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Events } from '../audit/events.js';
import { isGuest } from '../auth/remote-access.js';
import {
  DroppedResponse,
  isInjectedBefore,
  type ApplicationFaults,
} from '../core/faults/application-faults.js';
import { wipe } from '../core/bytes.js';
import { copyOutcome, type Call } from '../core/call.js';
import { deadlineIn, pause, remainingMs, waitUntil } from '../core/deadline.js';
import { isInternal, KeyspanError, type ErrorCode } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import { isPermanentLimit } from '../core/errors/retryable.js';
import { readUnavailableCause, UNAVAILABLE_MESSAGES } from '../core/errors/unavailable.js';
import { newRequestId, type ClusterId, type HsmId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Logger } from '../core/logs/log.js';
import type { DiskHealth } from '../core/files/disk-health.js';
import type { Sender } from '../core/processes/sender.js';
import type { KmsCaller } from '../aws/kms/requests/request.js';
import { THROTTLED } from '../aws/kms/requests/vault-errors.js';
import type { Kms } from '../aws/kms/kms.js';
import {
  clientRequest,
  decodeMessage,
  encodeMessage,
  DISK_EVENT,
  ENDPOINTS_EVENT,
  type ClientRequest,
  type ServerMessage,
  type Subprotocol,
  type ClientEvent,
} from '../protocol/keyspan/client-frames.js';
import { accept, list, object, oneOf } from '../protocol/schema.js';
import {
  isApproved,
  isChange,
  isHsmSessionAction,
  type HsmSessionAction,
} from '../protocol/hsm/session.js';
import { isKmsAction, isMutating, isSlow } from '../protocol/aws/kms.js';
import { TOPICS, type Broadcast, type Listener, type Topic } from './broadcast.js';
import {
  isFaultAction,
  performFault,
  type FaultControl,
} from '../operator/faults/fault-actions.js';
import { isPublicDataPlaneCode, type DataPlane } from '../cluster/users/actions/data-plane.js';
import type { RemoteClient } from '../pkcs11/server/server.js';
import { getChain } from './client-certificate.js';
import type { StreamRelay } from './application-streams.js';
import { isAllowedForKmsOnly, isKnownBeyondKms, KMS_ONLY_REFUSAL } from './kms-only.js';
import { serializeRequest, type Idempotency } from './idempotency.js';
import { MessageFlow, type MessageFlowOptions } from './message-flow.js';
import type { AuthenticatedCaller, SignatureVerification } from './signed-upgrade.js';
import { getPeerAddress } from '../core/network/server.js';
import type { CertificateOwners } from '../auth/callers/certificate-owners.js';
import type { Revocations } from '../auth/callers/revocations.js';
import type { VpcEndpoint } from '../auth/request-origin.js';

export interface WebSocketEndpointOptions {
  readonly kms: Kms;
  /**
   * verifies signed upgrades from clients without a certificate; if absent, a certificate is
   * required
   */
  readonly callers?: SignatureVerification | undefined;
  readonly revocations: Revocations;
  readonly owners: CertificateOwners;
  readonly installation: Parameters<typeof isGuest>[1];
  readonly vpcEndpoint?: VpcEndpoint | undefined;
  readonly dataPlane: Pick<DataPlane, 'perform' | 'getUser'>;
  /** the cluster that the ENIs belong to */
  readonly cluster: ClusterId;
  readonly events: Events;
  readonly broadcast: Broadcast;
  readonly idempotency: Idempotency;
  readonly disk?: DiskHealth | undefined;
  /** absent with etcd */
  readonly faults: FaultControl | undefined;
  readonly applicationFaults?: ApplicationFaults | undefined;
  /** whether a connection comes from one of LocalStack's hooks */
  readonly isFromHook?: ((socket: Socket) => boolean) | undefined;
  readonly log: Logger;
  /** the region for the path `/` */
  readonly region: string;
  /** returns the URLs of the current ENIs, for a client that reached this machine at `host` */
  readonly endpoints: (host: string | undefined) => readonly string[];
  readonly awsPorts?: (() => readonly number[]) | undefined;
  /** serves PKCS #11 applications on other machines */
  readonly pkcs11?: ((stream: Duplex, client: Omit<RemoteClient, 'cluster'>) => void) | undefined;
  /** only on several machines */
  readonly streamRelay?: StreamRelay | undefined;
}

/** Requests in flight on all connections of the daemon. */
export interface RequestLoad {
  inflight: number;
}

export interface ConnectionOptions
  extends WebSocketEndpointOptions, AuthenticatedCaller, MessageFlowOptions {
  readonly region: string;
  /** the name or address of this machine that the client used */
  readonly host: string | undefined;
  /** the HSM whose ENI accepted the connection */
  readonly hsm: HsmId;
  readonly load: RequestLoad;
  readonly subprotocol: Subprotocol;
  /** whether the upgrade request subscribed to changes of the cluster's ENIs */
  readonly isFollowing: boolean;
  readonly isSetUp: boolean;
  readonly wantsRequestIds: boolean;
  readonly wantsDiskEvents: boolean;
  readonly sender: Sender;
}

type Result = Readonly<Record<string, unknown>>;

const subscribe = object({ Events: list(oneOf(...TOPICS), { min: 1, max: 8 }) });
/** a WebSocket close code (IANA registry) */
const SERVICE_RESTART = 1012;

/** One WebSocket of one principal, with many requests in flight and responses in any order. */
export class Connection {
  readonly hsm: HsmId;
  readonly #options: ConnectionOptions;
  readonly #listener: Listener;
  readonly #flow: MessageFlow;
  readonly #caller: KmsCaller;
  #inflight = 0;
  #leaving = false;
  #wasFoundGuest: boolean | undefined;
  #mtlsAnswered = Promise.resolve();

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.hsm = options.hsm;
    const { webSocket, socket, principal, region, vpcEndpoint } = options;
    const origin = { sourceIp: getPeerAddress(socket), isSecure: true, vpcEndpoint };
    const marks = (options.isSetUp || options.isFromHook?.(socket)) && { isSetUp: true };
    this.#caller = { principal, region, origin: { ...origin, ...marks } };
    this.#flow = new MessageFlow(options, (bytes) => this.#receive(bytes));
    this.#listener = (event) => this.#sendEvent(event);
    webSocket.once('close', () => options.broadcast.unsubscribe(this.#listener));
    if (options.isFollowing && !options.isKmsOnly) this.#subscribeTo(ENDPOINTS_EVENT);
  }

  /** Tells the client that the store has got stuck, or has recovered. */
  reportDisk(): void {
    const { disk, wantsDiskEvents } = this.#options;
    if (wantsDiskEvents) this.#send({ event: DISK_EVENT, data: { IsStuck: disk?.isStuck } });
  }

  /** Closes the connection if the previous ping was not answered. */
  ping(): void {
    if (this.#isAuthorized()) this.#flow.ping();
    else this.#options.webSocket.terminate();
  }

  /**
   * Checked on each ping, so that connections that only receive events also close when their
   * credentials expire.
   */
  #isAuthorized(): boolean {
    try {
      this.#options.check();
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Stops accepting requests, finishes those in flight, and closes the connection, so that the
   * client reconnects to another ENI.
   */
  async leave(): Promise<void> {
    this.#leaving = true;
    const { webSocket } = this.#options;
    const deadline = deadlineIn(LIMITS.close_grace_ms);
    await waitUntil(() => this.#inflight === 0, { deadline, pollMs: 5 });
    this.#flow.close(SERVICE_RESTART, 'this HSM is stopping');
    await pause(50);
    if (webSocket.readyState !== webSocket.CLOSED) webSocket.terminate();
  }

  #receive(bytes: Buffer): void {
    if (this.#leaving) return;
    let message: unknown;
    try {
      message = decodeMessage(this.#options.subprotocol, bytes);
    } catch {
      return this.#fail(null, new KeyspanError('SerializationException'));
    }
    const request = accept(clientRequest, message);
    if (!request) {
      const reason = 'A request must have the form {"id", "action", "params", "token"?}.';
      return this.#fail(readRequestId(message), new KeyspanError('SerializationException', reason));
    }
    this.#admit(request);
  }

  #admit(request: ClientRequest): void {
    const { load } = this.#options;
    const full =
      this.#inflight >= LIMITS.connection_inflight_max ||
      load.inflight >= LIMITS.daemon_inflight_max;
    if (full) return this.#fail(request.id, new KeyspanError('ThrottlingException', THROTTLED));
    this.#inflight += 1;
    load.inflight += 1;
    const answered = this.#answer(request);
    if (request.action.startsWith('Mtls')) {
      this.#mtlsAnswered = this.#mtlsAnswered.then(() => answered);
    }
  }

  /** Resolves when its requests about mutual TLS so far have been answered. */
  get mtlsAnswered(): Promise<void> {
    return this.#mtlsAnswered;
  }

  async #answer(request: ClientRequest): Promise<void> {
    const { request_timeout_ms: usual, work_timeout_ms: long } = LIMITS;
    const call: Call = {
      requestId: newRequestId(),
      deadline: deadlineIn(isSlow(request.action, request.params) ? long : usual),
      entry: this.hsm,
    };
    this.#options.events.arrivalEvent(call.requestId, this.#options.socket);
    try {
      const performed = this.#perform(request, call);
      // no event may come between a subscription's state and its answer
      const result = performed instanceof Promise ? await performed : performed;
      const { servedBy } = call;
      const { id } = request;
      const response = servedBy === undefined ? { id, result } : { id, result, hsm: servedBy };
      this.#respond(response, call.requestId);
      const { Plaintext } = result;
      if (Plaintext instanceof Uint8Array) wipe(Plaintext);
    } catch (error) {
      if (error instanceof DroppedResponse) return this.#options.webSocket.terminate();
      this.#fail(request.id, error, { requestId: call.requestId, action: request.action });
    } finally {
      this.#inflight -= 1;
      this.#options.load.inflight -= 1;
    }
  }

  /** Not async: this runs up to 30,000 times a second, and each promise costs time. */
  #perform(request: ClientRequest, call: Call): Result | Promise<Result> {
    const { action, params } = request;
    this.#options.check();
    if (this.#options.isKmsOnly && !isAllowedForKmsOnly(action)) this.#refuseBeyondKms(action);
    if (!isKmsAction(action)) {
      if (action === 'Subscribe') return this.#subscribe(params);
      if (isHsmSessionAction(action)) return this.#performForUser(action, request, call);
    }
    if (this.#options.objection) this.#refuse(this.#options.objection);
    if (isFaultAction(action)) return this.#performFault(request);
    const { applicationFaults: faults } = this.#options;
    return faults?.isArmed
      ? this.#performWithFaults(faults, request, call)
      : this.#performKms(request, call);
  }

  #refuseBeyondKms(action: string): never {
    if (!isKnownBeyondKms(action)) throw new KeyspanError('UnknownOperationException');
    const { code, message } = KMS_ONLY_REFUSAL;
    this.#refuse(new KeyspanError(code, message));
  }

  #refuse(error: KeyspanError): never {
    const { events, socket } = this.#options;
    events.refusalEvent({ door: 'websocket', peer: getPeerAddress(socket), code: error.code });
    throw error;
  }

  get #isGuest(): boolean {
    return (this.#wasFoundGuest ??= isGuest(this.#options, this.#options.installation));
  }

  #performFault({ action, params }: ClientRequest): Promise<Result> {
    const { faults, applicationFaults, principal } = this.#options;
    return performFault(faults, principal, { action, params }, applicationFaults);
  }

  async #performWithFaults(
    faults: ApplicationFaults,
    request: ClientRequest,
    call: Call,
  ): Promise<Result> {
    const { action, params } = request;
    const { kms, socket, region, principal, accessKeyId } = this.#options;
    // an injected delay does not count toward the request's deadline
    const leftMs = remainingMs(call.deadline);
    const arrived = {
      name: `kms:${action}`,
      kms: { params, region, account: principal.account, accessKeyId },
      requestId: call.requestId,
      socket,
      isShared: true,
      isSetUp: this.#caller.origin?.isSetUp,
    };
    const perform = (given: unknown): Promise<Result> =>
      this.#performKms(
        { ...request, params: given as typeof params },
        Object.assign(call, { deadline: deadlineIn(leftMs) }),
      );
    const answer = (): Promise<Result> =>
      (faults.lists?.answer(arrived, { params, perform }) as Promise<Result> | undefined) ??
      perform(params);
    try {
      return await faults.perform(arrived, answer);
    } catch (error) {
      const failed = { action, params, encoding: this.#encoding, caller: this.#caller, call };
      if (isInjectedBefore(error)) kms.auditFault({ ...failed, error }, 'websocket');
      throw error;
    }
  }

  get #encoding(): 'cbor' | 'json' {
    return this.#options.subprotocol === 'keyspan.v1.cbor' ? 'cbor' : 'json';
  }

  #performKms(request: ClientRequest, call: Call): Promise<Result> {
    const { action, params } = request;
    const { kms } = this.#options;
    const work = (): Promise<Record<string, unknown>> =>
      kms.perform(action, params, this.#encoding, this.#caller, call, 'websocket');
    if (!isMutating(action)) return work();
    const { region } = this.#options;
    return this.#once(request, call, { content: [region, action, params] }, work);
  }

  /** Runs an action for an HSM user. Like `#perform`, it is not async, to save a promise. */
  #performForUser(action: HsmSessionAction, request: ClientRequest, call: Call): Promise<Result> {
    const { dataPlane, principal, cluster, socket, sender } = this.#options;
    const { params } = request;
    const { requestId, deadline } = call;
    const userCall: Call = { requestId, deadline, sender };
    const caller = {
      principal,
      cluster,
      entry: this.hsm,
      call: userCall,
      chain: getChain(socket),
      isGuest: this.#isGuest,
    };
    const work = (): Promise<Result> =>
      dataPlane.perform(action, params, caller) as unknown as Promise<Result>;
    const isMutation = isChange(action) || isApproved(params);
    const answer = isMutation ? this.#onceForUser(request, userCall, work) : work();
    return answer.then((result) => {
      copyOutcome(call, userCall);
      return result;
    });
  }

  /** Session tokens change when the daemon restarts, so requests are compared by user instead. */
  #onceForUser(request: ClientRequest, call: Call, work: () => Promise<Result>): Promise<Result> {
    const { dataPlane, cluster } = this.#options;
    const { action, params } = request;
    const { session: login, destination, ...rest } = params;
    const [user, destinationUser] = [login, destination].map((one) => dataPlane.getUser(one));
    const content = [cluster, action, rest, destinationUser];
    const of = { content, user, login: user === undefined ? undefined : String(login) };
    return this.#once(request, call, of, work);
  }

  /** Runs a mutating request once for each idempotency token. */
  #once(
    { token }: ClientRequest,
    call: Call,
    of: {
      /** what must match in a retried request; excludes the request id, which may change */
      readonly content: readonly unknown[];
      readonly user?: string | undefined;
      readonly login?: string | undefined;
    },
    work: () => Promise<Result>,
  ): Promise<Result> {
    if (token === undefined) return work();
    const { idempotency, principal } = this.#options;
    const { content, user, login } = of;
    const caller = user === undefined ? principal.arn : `${principal.arn} ${user}`;
    const named = { principal: caller, login, token, request: serializeRequest(content) };
    return idempotency.run(named, (completion, identity) => {
      call.completion = completion;
      call.identity = identity;
      return work();
    });
  }

  #subscribe(params: unknown): Record<string, unknown> {
    const wanted = accept(subscribe, params);
    if (!wanted) {
      throw new KeyspanError(
        'ValidationException',
        `Events must be a list of: ${TOPICS.join(', ')}.`,
      );
    }
    for (const topic of wanted.Events) this.#subscribeTo(topic);
    const present = Object.entries(this.#options.broadcast.describe());
    const subscribed = present.filter(([topic]) => wanted.Events.includes(topic as Topic));
    return { Events: wanted.Events, Current: Object.fromEntries(subscribed) };
  }

  /**
   * A subscriber to ENI changes gets the current ENIs immediately, because they may have changed
   * before it subscribed.
   */
  #subscribeTo(topic: Topic): void {
    this.#options.broadcast.subscribe(topic, this.#listener);
    if (topic === ENDPOINTS_EVENT) this.#sendEndpoints();
  }

  /** A subscriber sends no requests, so its credentials are checked before each event. */
  #sendEvent(event: ClientEvent): void {
    if (this.#hasLostAccess()) this.#options.webSocket.terminate();
    else if (event.event === ENDPOINTS_EVENT) this.#sendEndpoints();
    else this.#send(event);
  }

  /** Unlike `#isAuthorized`, this does not count credentials that cannot be checked just now. */
  #hasLostAccess(): boolean {
    try {
      this.#options.check();
      return false;
    } catch (error) {
      return error instanceof KeyspanError && !isInternal(error.code);
    }
  }

  #sendEndpoints(): void {
    const { endpoints, host } = this.#options;
    this.#send({ event: ENDPOINTS_EVENT, data: { Endpoints: endpoints(host) } });
  }

  #fail(
    id: number | string | null,
    thrown: unknown,
    { requestId, action = '' }: { requestId?: string; action?: string } = {},
  ): void {
    const error = unwrapError(thrown);
    const known = error instanceof KeyspanError && isPublic(error.code, action);
    if (!known) this.#options.log.error({ err: error, requestId }, 'a request failed');
    const code = known ? error.code : 'InternalFailure';
    const message = known ? choosePublicMessage(error) : 'The request could not be processed.';
    const limit = isPermanentLimit(error) && ({ retryable: false } as const);
    const ofAws = known && error.awsMessage !== undefined && { awsMessage: error.awsMessage };
    this.#respond({ id, error: { code, message, ...ofAws, ...limit } }, requestId);
  }

  #respond(response: ServerMessage, requestId: string | undefined): void {
    if (this.#options.wantsRequestIds && requestId) Object.assign(response, { requestId });
    this.#send(response);
  }

  #send(message: ServerMessage): void {
    if (this.#flow.isOpen) this.#flow.send(encodeMessage(this.#options.subprotocol, message));
  }
}

const isPublic = (code: ErrorCode, action: string): boolean =>
  !isInternal(code) || (isHsmSessionAction(action) && isPublicDataPlaneCode(code));

/** No detail is sent, so clients can tell why a cluster is unavailable only from the message. */
function choosePublicMessage({ code, message, detail }: KeyspanError): string {
  const cause = code === 'VaultUnavailable' ? readUnavailableCause(detail) : undefined;
  return cause ? UNAVAILABLE_MESSAGES[cause] : message;
}

function readRequestId(message: unknown): number | string | null {
  if (typeof message !== 'object' || message === null) return null;
  const { id } = message as { id?: unknown };
  if (typeof id === 'number' && Number.isInteger(id) && id >= 0) return id;
  return typeof id === 'string' && id.length <= 64 ? id : null;
}
