import { EventEmitter } from 'node:events';
import { deadlineIn } from '../core/deadline.js';
import { monotonic } from '../core/clock.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { DISK_EVENT, ENDPOINTS_EVENT } from '../protocol/keyspan/client-frames.js';
import type { HsmInfo, ListedUser } from '../protocol/hsm/session-results.js';
import { resolveEndpoints } from './address-lookup.js';
import { createAwsConfig, type AwsConfig } from './aws-sdk/aws-config.js';
import { listServerUrls, requireOneRegion } from './aws-sdk/destination.js';
import { requireKnownOptions } from './calls/arguments.js';
import { toCallerError } from './calls/call-errors.js';
import { detachBlobs } from './calls/own-memory.js';
import { rememberRefusal } from './calls/refused-call.js';
import { createRequest, type Invocation, type RequestDefaults } from './calls/new-request.js';
import { readCallParams } from './calls/request-fields.js';
import { joinSignals } from './calls/signals.js';
import { doubtRefusal, isAmbiguous } from './calls/unknown-outcome.js';
import type { ConnectionEvents, EventData } from './events.js';
import type { Connection, ConnectionOptions } from './connection/connection.js';
import { Connector } from './connection/connector.js';
import { backoffMs } from './connection/failover.js';
import { waitForSlowEnis } from './connection/handshake.js';
import { HsmSession } from './hsm-session.js';
import { callDataPlane, type SessionOptions } from './hsm-login.js';
import { kmsActions, type KmsActions } from './kms-actions.js';
import { knownEndpoints } from './connection/known-endpoints.js';
import {
  readCallOptions,
  timeoutError,
  canRetry,
  Requests,
  type Answer,
  type CallOptions,
  type Request,
  type SdkAnswer,
  type Settlement,
} from './requests.js';
import type { Readiness } from './readiness.js';
import { findRenewedCertificate } from './remote/renewed-certificate.js';
import { areCredentialsRejected, forbidsRetry, isTransient } from './retry.js';
import { readServiceError, ServiceError } from './service-error.js';
import {
  Subscriptions,
  type EventListener,
  type SubscribeOptions,
  type Subscription,
} from './subscriptions.js';
import { readTlsOptions } from './connection/tls-options.js';
import { readConnectArguments, type EndpointUrls } from './calls/connect-arguments.js';
import {
  completeOptions,
  type CompleteOptions,
  type ClientOptions,
  type EnvironmentOptions,
} from './connect-options.js';
import { isClusterId } from '../core/ids.js';

// The public interface of the package.
export { KeyspanError } from '../core/errors.js';
export type { ErrorCode } from '../core/errors.js';
export { ServiceError } from './service-error.js';
export { decryptStream, encryptStream } from './envelope/envelope.js';
export type { ByteSource, DecryptOptions, EncryptOptions } from './envelope/envelope.js';
export { decryptFile, encryptFile } from './envelope/envelope-files.js';
export type { SubscribeOptions, Subscription } from './subscriptions.js';
export type * from './readiness.js';
export type { Answer, CallOptions } from './requests.js';
export { findCluster, type FoundCluster, type LookupOptions } from './address-lookup.js';
export type { ClientOptions, ConnectOptions, EnvironmentOptions } from './connect-options.js';
export type { EndpointUrls } from './calls/connect-arguments.js';
export type { AwsConfig } from './aws-sdk/aws-config.js';
export type * from './events.js';
export type { ClientIdentity } from './connection/connection.js';
export type { CredentialSource } from './connection/signed-identity.js';
export type { Credentials } from '../protocol/aws/signing.js';
export type {
  EncryptionContext,
  KeyMetadata,
  KmsAction,
  KmsActions,
  KmsRequest,
  KmsResponse,
} from './kms-actions.js';
export type * from './hsm-session.js';
export type { SessionCaller, SessionOptions } from './hsm-login.js';
export { HsmSession } from './hsm-session.js';
export { joinTokens, type HsmQuorum } from './hsm-quorum.js';
export type * from '../protocol/hsm/session.js';
export type * from '../protocol/hsm/session-results.js';

/**
 * A client for one cluster. It connects to one HSM's address (ENI) at a time. If the connection is
 * lost, the client connects to another ENI and resends the unanswered requests. A resent change
 * takes effect only once. The client is an `EventEmitter` of `ConnectionEvents`.
 *
 * The server's certificate must chain to `ca`, and its common name must begin with `HSM:`. The
 * client does not verify the host name. Node's `NODE_TLS_REJECT_UNAUTHORIZED=0` turns verification
 * off.
 */
export class KeyspanClient extends EventEmitter<ConnectionEvents> {
  /** the typed KMS API */
  readonly kms: KmsActions;
  readonly #defaults: RequestDefaults;
  readonly #connector: Connector;
  readonly #configured: readonly string[];
  readonly #requests = new Requests<Connection>();
  readonly #subscriptions: Subscriptions;
  readonly #closing = new AbortController();
  /** the URLs at which the installation is known to listen */
  readonly #serverUrls: Set<string>;
  #connection: Connection | undefined;
  /** set if the daemon has refused the credentials of `#connection` since it was opened */
  #refusal: { readonly error: ServiceError; readonly lastId: number } | undefined;
  /** the id of the newest request */
  #lastId = 0;
  #draining: Promise<void> | undefined;
  #awsConfig: AwsConfig | undefined;
  /** one timer for all deadlines; runs only while there are requests */
  #sweeper: NodeJS.Timeout | undefined;

  private constructor(options: CompleteOptions) {
    super();
    const folder = options.certificateFolder;
    const connectionOptions: ConnectionOptions = {
      tls: readTlsOptions({ ...options, ...options.mtls }),
      identity: options,
      renewTls: folder === undefined ? undefined : (tls) => findRenewedCertificate(folder, tls),
      tunnel: options.tunnel,
      isSetUp: options.isSetUp,
      subprotocol: options.subprotocol ?? 'keyspan.v1.cbor',
      silenceMs: options.silenceMs ?? LIMITS.client_silence_ms,
      ...(options.hsmName === undefined ? {} : { hsmName: options.hsmName }),
    };
    this.#defaults = {
      subprotocol: connectionOptions.subprotocol,
      timeoutMs: options.requestTimeoutMs ?? LIMITS.client_request_timeout_ms,
    };
    this.#serverUrls = new Set(options.endpoints.concat(options.tunnel ?? []));
    this.#configured = [...options.endpoints];
    this.#connector = new Connector(this.#configured, connectionOptions, {
      signal: this.#closing.signal,
      connected: (connection) => this.#adopt(connection),
      received: (connection, message) => this.#received(connection, message),
      lost: (connection, reason) => this.#lost(connection, reason),
      refused: (reason) => {
        this.#subscriptions.warnAboutRefusal(reason);
        for (const request of this.#requests.clear()) request.settlement.reject(reason);
      },
    });
    this.kms = kmsActions(this);
    this.#subscriptions = new Subscriptions({
      call: (action, params) => this.call(action, params),
      callFirst: (action, params, signal) =>
        this.#call({ action, params, options: { signal }, isFromSdk: false, isUrgent: true }),
    });
  }

  /**
   * Connects to the first reachable ENI. If you omit `endpoints`, see `EnvironmentOptions`. If you
   * pass URLs instead of options, the CA and the credentials come from the environment.
   * @throws ServiceError if the service rejects this client. Throws KeyspanError (KeyspanUsage) for
   * an unknown option, or (KeyspanConnection) if no ENI is reachable
   */
  static connect(
    options?: ClientOptions | EnvironmentOptions | EndpointUrls,
  ): Promise<KeyspanClient>;
  static async connect(
    first: ClientOptions | EnvironmentOptions | EndpointUrls = {},
    second?: unknown,
  ): Promise<KeyspanClient> {
    const { options, urls } = readConnectArguments(first, second);
    const complete = await completeOptions(options, urls);
    const endpoints = await resolveEndpoints(complete.endpoints, complete);
    const connect = async (): Promise<KeyspanClient> => {
      const client = new KeyspanClient({ ...complete, endpoints });
      const deadline = deadlineIn(options.connectTimeoutMs ?? LIMITS.client_connect_timeout_ms);
      const isExplicit = typeof options.connectTimeoutMs === 'number';
      await client.#connector.connect({ deadline, isExplicit });
      return client;
    };
    try {
      return await (options.connectTimeoutMs === undefined ? waitForSlowEnis(connect) : connect());
    } catch (error) {
      throw toCallerError(error);
    }
  }

  /** the ENI in use; undefined while disconnected */
  get endpoint(): string | undefined {
    return this.#connection?.endpoint;
  }

  /**
   * Whether a call could be sent now, and if not, why. Reading it sends nothing, and needs no
   * permission. Unless the client is closed, it keeps trying to become ready again.
   */
  get readiness(): Readiness {
    if (this.#isClosed) return { isReady: false, reason: 'closed' };
    if (!this.#connection) return this.#connector.readiness;
    if (this.#refusal) return { isReady: false, reason: 'refused', cause: this.#refusal.error };
    if (this.#connection.isDiskStuck) return { isReady: false, reason: 'disk-error' };
    if (this.#isFull) return { isReady: false, reason: 'overloaded' };
    return { isReady: true, endpoint: this.#connection.endpoint };
  }

  get #isClosed(): boolean {
    return this.#draining !== undefined || this.#closing.signal.aborted;
  }

  get #isFull(): boolean {
    return this.#requests.size >= LIMITS.client_pending_max;
  }

  /**
   * The options that make AWS's SDK use this client: `new KMSClient(client.awsConfig)`. The caller
   * and the region are the connection's. Every endpoint of the client must name that region.
   */
  get awsConfig(): AwsConfig {
    return (this.#awsConfig ??= createAwsConfig({
      region: requireOneRegion(this.#configured),
      listUrls: () => [...this.#serverUrls],
      call: (action, params, options) => this.#call({ action, params, options, isFromSdk: true }),
    }));
  }

  /**
   * Sends a request. Binary parameters are Uint8Arrays, or base64 as in AWS's JSON. Binary results
   * are Uint8Arrays, unless you chose the JSON subprotocol.
   * @throws ServiceError if the service rejects the request. Throws KeyspanError
   * (KeyspanUsage, KeyspanConnection, KeyspanDeadlineExceeded, KeyspanOutcomeUnknown,
   * ValidationException or ThrottlingException) if the request fails in the client. If `signal` is
   * aborted, throws the signal's reason
   */
  call(action: string, params: object = {}, options: CallOptions = {}): Promise<Answer> {
    return this.#call({ action, params, options, isFromSdk: false });
  }

  /**
   * Logs in an HSM user.
   * @throws ServiceError if the login fails, for example with HsmCredentialsRefused
   */
  async session(options: SessionOptions): Promise<HsmSession> {
    return await HsmSession.open(this, options);
  }

  /**
   * Lists the HSM users of a cluster. No login is required.
   * @param cluster by default the cluster that this client is connected to
   */
  async users(cluster?: string, options?: CallOptions): Promise<readonly ListedUser[]> {
    return (await callDataPlane(this, 'UserList', { cluster }, options)).users;
  }

  /**
   * Lists the active HSMs of a cluster. No login is required.
   * @param cluster by default the cluster that this client is connected to
   */
  async hsmInfo(cluster?: string, options?: CallOptions): Promise<readonly HsmInfo[]> {
    return (await callDataPlane(this, 'HsmInfo', { cluster }, options)).hsms;
  }

  /**
   * Subscribes to the events `hsm`, `cluster` or `endpoints`. After each reconnection, the listener
   * gets an event for each HSM or cluster whose state differs from the last one that it has heard.
   * If the client is refused later, the process emits the warning `KeyspanSubscriptionRefused`.
   */
  async subscribe<Name extends string>(
    events: readonly Name[],
    listener: (event: string, data: EventData<Name>) => void,
    options: SubscribeOptions = {},
  ): Promise<Subscription> {
    return await this.#subscriptions.add(events, listener as EventListener, options);
  }

  /**
   * Closes the client, so that new and pending requests fail. With `drain`, the client first waits
   * until each pending request is answered or times out.
   */
  async close(options: { readonly drain?: boolean } = {}): Promise<void> {
    const { drain } = requireKnownOptions('close', options, ['drain']);
    if (drain) await (this.#draining ??= this.#requests.waitUntilEmpty());
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    clearInterval(this.#sweeper);
    this.#subscriptions.close();
    for (const request of this.#requests.clear()) request.settlement.reject(closedError());
    await this.#connection?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #call(given: Invocation): Promise<SdkAnswer> {
    const invocation = given.isFromSdk ? given : readInvocation(given);
    const signal = joinSignals(invocation.options);
    signal?.throwIfAborted();
    let request: Request<Connection> | undefined;
    try {
      return await new Promise<SdkAnswer>((resolve, reject) => {
        request = this.#enqueue(invocation, { resolve, reject }, signal);
      });
    } catch (error) {
      if (error === signal?.reason) throw error;
      const thrown = toCallerError(error);
      if (request && thrown instanceof ServiceError && thrown.code === 'HsmNotLoggedIn') {
        rememberRefusal(thrown, { request, usualTimeoutMs: this.#defaults.timeoutMs });
      }
      throw thrown;
    }
  }

  #enqueue(
    invocation: Invocation,
    settlement: Settlement,
    signal: AbortSignal | undefined,
  ): Request<Connection> {
    if (this.#isClosed) throw closedError();
    if (this.#isFull) {
      throw new KeyspanError('ThrottlingException', 'too many pending requests in this client');
    }
    const { nextId } = this.#requests;
    const request = createRequest<Connection>(nextId, invocation, this.#defaults, settlement);
    this.#requests.add(request);
    this.#lastId = request.id;
    this.#sweeper ??= setInterval(() => this.#sweep(), LIMITS.client_sweep_interval_ms);
    if (signal) this.#watch(request, settlement, signal);
    this.#pump();
    return request;
  }

  /** Cancels a request when `signal` aborts, and removes the listener when the request settles. */
  #watch(request: Request<Connection>, settlement: Settlement, signal: AbortSignal): void {
    const { resolve, reject } = settlement;
    const abort = (): void => {
      this.#requests.remove(request);
      reject(signal.reason);
    };
    const done = (): void => signal.removeEventListener('abort', abort);
    signal.addEventListener('abort', abort, { once: true });
    settlement.resolve = (answer) => (resolve(answer), done());
    settlement.reject = (error) => (reject(error), done());
  }

  /** Sends waiting requests while there is a connection with capacity. */
  #pump(): void {
    const connection = this.#connection;
    if (!connection) return;
    while (this.#requests.waiting > 0 && this.#requests.canSend && !connection.isCongested) {
      const request = this.#requests.take(connection);
      if (request) connection.send(request.message);
    }
  }

  #sweep(): void {
    const outage = this.#connection ? undefined : this.#connector.outage;
    for (const request of this.#requests.sweep(monotonic()))
      request.settlement.reject(timeoutError(request, outage));
    this.#pump();
    if (this.#requests.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
    // without calls, only a new handshake can tell when the credentials are accepted again
    if (this.#connection && this.#refusal) this.#abandon(this.#connection, this.#refusal.error);
  }

  #received(connection: Connection, message: unknown): void {
    const fields = message as Record<string, unknown>;
    const { id, event, data } = fields;
    if (event === DISK_EVENT) {
      connection.isDiskStuck = (data as { IsStuck?: unknown } | undefined)?.IsStuck === true;
      return;
    }
    // the endpoints event is unsolicited, so it does not prove that this ENI can serve requests
    if (event === ENDPOINTS_EVENT) this.#updateEndpoints(connection, data);
    else this.#connector.failover.succeeded();
    if (typeof event === 'string') {
      this.#subscriptions.notify(event, (data ?? {}) as Record<string, unknown>);
      return;
    }
    const request = typeof id === 'number' ? this.#requests.get(id) : undefined;
    if (request?.via !== connection) return;
    this.#answered(request, fields);
    if (this.#requests.waiting > 0) this.#pump();
  }

  #answered(request: Request<Connection>, response: Readonly<Record<string, unknown>>): void {
    const { hsm, error } = response;
    const requestId = typeof response['requestId'] === 'string' ? response['requestId'] : undefined;
    if (error !== undefined) return this.#refused(request, error, requestId);
    this.#requests.remove(request);
    // an older request may have been admitted before the refusal
    if (this.#refusal && request.id > this.#refusal.lastId) this.#refusal = undefined;
    const result = (response['result'] ?? {}) as Record<string, unknown>;
    if (request.isFromSdk) return request.settlement.resolve({ result, requestId });
    // at once, because the next message may be a newer event
    if (result['Current']) this.#subscriptions.catchUp(result['Current'] as never);
    detachBlobs(result);
    request.settlement.resolve(typeof hsm === 'string' ? { result, hsm } : { result });
  }

  /**
   * Updates the endpoints after an HSM joins or leaves, so that the client keeps working even if
   * all its configured ENIs are replaced.
   */
  #updateEndpoints({ endpoint }: Connection, data: unknown): void {
    // in the tunnel, a cluster's id already stands for all its ENIs
    if (isClusterId(new URL(endpoint).hostname)) return;
    const endpoints = (data as { Endpoints?: unknown } | undefined)?.Endpoints;
    if (Array.isArray(endpoints))
      this.#connector.failover.setEndpoints(knownEndpoints(this.#configured, endpoints, endpoint));
  }

  /** Retries a rejected request if the error is transient, and fails it otherwise. */
  #refused(request: Request<Connection>, error: unknown, requestId: string | undefined): void {
    const refusal = readServiceError(error, requestId);
    if (isTransient(refusal.code) && !forbidsRetry(error) && canRetry(request)) {
      request.refusal = refusal;
      request.mayHaveRun ||= isAmbiguous(refusal.code);
      this.#requests.postpone(request, monotonic() + backoffMs(request.sends));
      return;
    }
    const { via } = request;
    if (via && areCredentialsRejected(refusal.code)) {
      if (this.#connector.renewIdentity()) {
        // the next connection uses renewed credentials
        request.refusal = refusal;
        return this.#abandon(via, refusal);
      }
      // the connection stays for now, because requests in flight may still succeed
      this.#refusal = { error: refusal, lastId: this.#lastId };
    }
    this.#requests.remove(request);
    // a session logs in again after HsmNotLoggedIn, and then has the same doubt
    const isDoubtful =
      request.isForgotten && request.mayHaveRun && refusal.code !== 'HsmNotLoggedIn';
    request.settlement.reject(isDoubtful ? doubtRefusal(refusal) : refusal);
  }

  #abandon(connection: Connection, reason: Error): void {
    void connection.close();
    this.#lost(connection, reason);
  }

  #lost(connection: Connection, reason: Error): void {
    for (const request of this.#requests.requeue(connection)) request.settlement.reject(reason);
    if (connection !== this.#connection) return;
    this.#connection = undefined;
    this.#refusal = undefined;
    this.#connector.lost(reason);
    this.#subscriptions.stopRenewing();
    // a listener that throws must not interrupt the failover
    queueMicrotask(() => this.emit('disconnect', { endpoint: connection.endpoint, reason }));
    // never rejects: without a deadline it retries until it connects or the client is closed
    void this.#connector.connect().then(() => {
      const { endpoint } = this;
      if (endpoint !== undefined) this.emit('reconnect', { endpoint });
    });
  }

  #adopt(connection: Connection): void {
    if (this.#closing.signal.aborted) {
      void connection.close();
      return;
    }
    this.#connection = connection;
    for (const url of listServerUrls(connection.endpoint, connection.awsPorts))
      this.#serverUrls.add(url);
    void this.#subscriptions.renew();
    this.#pump();
  }
}

/** A getter may itself make a call or close the client, so this comes before any check. */
const readInvocation = (given: Invocation): Invocation => ({
  ...given,
  params: readCallParams(given.action, given.params),
  options: readCallOptions(given.options),
});

const closedError = (): KeyspanError =>
  new KeyspanError('KeyspanConnection', 'the client is closed');
