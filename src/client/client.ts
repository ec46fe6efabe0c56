import { randomUUID } from 'node:crypto';
import { deadlineIn, hasPassed, pause, type Deadline } from '../core/deadline.js';
import { monotonic } from '../core/clock.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { encodeMessage, ENDPOINTS_EVENT } from '../protocol/keyspan/client-frames.js';
import type { HsmInfo, ListedUser } from '../protocol/hsm/session-results.js';
import { resolveEndpoints } from './address-lookup.js';
import { Connection, isFatal, type ConnectionOptions } from './connection.js';
import { backoffMs, Failover } from './failover.js';
import { waitForSlowEnis } from './handshake.js';
import { HsmSession } from './hsm-session.js';
import { callDataPlane, type SessionOptions } from './hsm-login.js';
import { kmsActions, type KmsActions } from './kms-actions.js';
import { knownEndpoints } from './known-endpoints.js';
import {
  timeoutError,
  canRetry,
  Requests,
  type Answer,
  type CallOptions,
  type Request,
  type Settlement,
} from './requests.js';
import { isSlow } from '../protocol/aws/kms.js';
import { areCredentialsRejected, forbidsRetry, isTransient, needsToken } from './retry.js';
import { readServiceError, ServiceError } from './service-error.js';
import { Subscriptions, type EventListener } from './subscriptions.js';
import { readTlsOptions } from './tls-options.js';
import { completeOptions, type ClientOptions, type EnvironmentOptions } from './connect-options.js';
import { isClusterId } from '../core/ids.js';

// The public interface of the package, and the only file that re-exports names.
export { KeyspanError } from '../core/errors.js';
export type { ErrorCode } from '../core/errors.js';
export { ServiceError } from './service-error.js';
export { decryptStream, encryptStream } from './envelope/envelope.js';
export type { Answer, CallOptions } from './requests.js';
export { findCluster, type FoundCluster, type LookupOptions } from './address-lookup.js';
export type { ClientOptions, ConnectOptions, EnvironmentOptions } from './connect-options.js';
export type { ClientIdentity } from './connection.js';
export type { CredentialSource } from './signed-identity.js';
export type { Credentials } from '../protocol/aws/signing.js';
export type * from './kms-actions.js';
export type * from './hsm-session.js';
export type { SessionCaller, SessionOptions, callDataPlane } from './hsm-login.js';
export { HsmSession } from './hsm-session.js';
export { joinTokens, type HsmQuorum } from './hsm-quorum.js';
export type * from '../protocol/hsm/session.js';
export type * from '../protocol/hsm/session-results.js';

/**
 * A client for one cluster. It connects to one HSM's address (ENI) at a time. If the connection is
 * lost, the client connects to another ENI and resends the unanswered requests. A resent change
 * takes effect only once.
 *
 * The server's certificate must chain to `ca`, and its common name must begin with `HSM:`. The
 * client does not verify the host name. Node's `NODE_TLS_REJECT_UNAUTHORIZED=0` turns verification
 * off.
 */
export class KeyspanClient {
  /** the typed KMS API */
  readonly kms: KmsActions;
  readonly #options: ConnectionOptions;
  readonly #requestTimeoutMs: number;
  readonly #failover: Failover;
  readonly #configured: readonly string[];
  readonly #requests = new Requests<Connection>();
  readonly #subscriptions: Subscriptions;
  readonly #closing = new AbortController();
  #connection: Connection | undefined;
  /** one timer for all deadlines; runs only while there are requests */
  #sweeper: NodeJS.Timeout | undefined;

  private constructor(options: ClientOptions) {
    this.#options = {
      tls: readTlsOptions({ ...options, ...options.mtls }),
      identity: options,
      tunnel: options.tunnel,
      isSetUp: options.isSetUp,
      subprotocol: options.subprotocol ?? 'keyspan.v1.cbor',
      silenceMs: options.silenceMs ?? LIMITS.client_silence_ms,
      ...(options.hsmName === undefined ? {} : { hsmName: options.hsmName }),
    };
    this.#requestTimeoutMs = options.requestTimeoutMs ?? LIMITS.client_request_timeout_ms;
    this.#configured = [...options.endpoints];
    this.#failover = new Failover(this.#configured);
    this.kms = kmsActions(this);
    this.#subscriptions = new Subscriptions(this);
  }

  /**
   * Connects to the first reachable ENI. If you omit `endpoints`, see `EnvironmentOptions`.
   * @throws ServiceError if the service rejects this client, or KeyspanError (KeyspanConnection) if
   * no ENI is reachable
   */
  static async connect(options: ClientOptions | EnvironmentOptions = {}): Promise<KeyspanClient> {
    const complete = await completeOptions(options);
    const endpoints = await resolveEndpoints(complete.endpoints, complete);
    const connect = async (): Promise<KeyspanClient> => {
      const client = new KeyspanClient({ ...complete, endpoints });
      await client.#connect(
        deadlineIn(options.connectTimeoutMs ?? LIMITS.client_connect_timeout_ms),
      );
      return client;
    };
    return await (options.connectTimeoutMs === undefined ? waitForSlowEnis(connect) : connect());
  }

  /** the ENI in use; undefined while disconnected */
  get endpoint(): string | undefined {
    return this.#connection?.endpoint;
  }

  /**
   * Sends a request. Binary parameters and results are Uint8Arrays, unless you chose the JSON
   * subprotocol.
   * @throws ServiceError if the service rejects the request. Throws KeyspanError
   * (KeyspanConnection, KeyspanDeadlineExceeded, ValidationException or ThrottlingException) if the
   * request fails in the client. If `signal` is aborted, throws the signal's reason
   */
  call(action: string, params: object = {}, options: CallOptions = {}): Promise<Answer> {
    return new Promise<Answer>((resolve, reject) => {
      options.signal?.throwIfAborted();
      if (this.#closing.signal.aborted) throw closedError();
      const settlement = { resolve, reject };
      const request = this.#request({ action, params, options }, settlement);
      this.#requests.add(request);
      this.#sweeper ??= setInterval(() => this.#sweep(), LIMITS.client_sweep_interval_ms);
      if (options.signal) this.#watch(request, settlement, options.signal);
      this.#pump();
    });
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
   * Subscribes to events (`hsm`, `cluster`, ...) until the returned subscription is disposed. The
   * subscription survives a failover, but events that occur during the failover are lost.
   */
  async subscribe(events: readonly string[], listener: EventListener): Promise<AsyncDisposable> {
    return await this.#subscriptions.add(events, listener);
  }

  /** Closes the client; pending requests fail. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    clearInterval(this.#sweeper);
    for (const request of this.#requests.clear()) request.settlement.reject(closedError());
    await this.#connection?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #request(
    what: { action: string; params: object; options: CallOptions },
    settlement: Settlement,
  ): Request<Connection> {
    const { action, params, options } = what;
    if (this.#requests.size >= LIMITS.client_pending_max) {
      throw new KeyspanError('ThrottlingException', 'too many pending requests in this client');
    }
    const usual = this.#requestTimeoutMs;
    const slow = Math.max(usual, LIMITS.client_key_pair_timeout_ms);
    const isWork =
      options.timeoutMs === undefined && (action === 'KeyGeneratePair' || isSlow(action, params));
    const id = this.#requests.nextId;
    const token = options.token ?? (needsToken(action) ? randomUUID() : undefined);
    const frame = token === undefined ? { id, action, params } : { id, action, params, token };
    const message = encodeMessage(this.#options.subprotocol, frame);
    if (message.length > LIMITS.request_size_max_bytes) {
      const bound = LIMITS.request_size_max_bytes;
      throw new KeyspanError('ValidationException', `the request is larger than ${bound} bytes`);
    }
    return {
      id,
      message,
      deadline: deadlineIn(options.timeoutMs ?? (isWork ? slow : usual)),
      workDeadline: isWork ? deadlineIn(LIMITS.work_answer_timeout_ms) : undefined,
      retries: options.retries ?? true,
      settlement,
      state: 'waiting',
      sends: 0,
      via: undefined,
      notBefore: 0,
      refusal: undefined,
    };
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
    settlement.resolve = (answer) => (done(), resolve(answer));
    settlement.reject = (error) => (done(), reject(error));
  }

  /** Sends waiting requests while there is a connection with capacity. */
  #pump(): void {
    const connection = this.#connection;
    if (!connection) return;
    while (this.#requests.waiting > 0 && this.#requests.canSend) {
      const request = this.#requests.take(connection);
      if (request) connection.send(request.message);
    }
  }

  #sweep(): void {
    for (const request of this.#requests.sweep(monotonic()))
      request.settlement.reject(timeoutError(request));
    this.#pump();
    if (this.#requests.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #received(connection: Connection, message: unknown): void {
    const { id, result, hsm, error, event, data } = message as Record<string, unknown>;
    // the endpoints event is unsolicited, so it does not prove that this ENI can serve requests
    if (event === ENDPOINTS_EVENT) this.#updateEndpoints(connection, data);
    else this.#failover.succeeded();
    if (typeof event === 'string') {
      this.#subscriptions.notify(event, (data ?? {}) as Record<string, unknown>);
      return;
    }
    const request = typeof id === 'number' ? this.#requests.get(id) : undefined;
    if (request?.via !== connection) return;
    if (error !== undefined) {
      this.#refused(request, error);
    } else {
      this.#requests.remove(request);
      const answer = { result: (result ?? {}) as Record<string, unknown> };
      request.settlement.resolve(typeof hsm === 'string' ? { ...answer, hsm } : answer);
    }
    if (this.#requests.waiting > 0) this.#pump();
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
      this.#failover.setEndpoints(knownEndpoints(this.#configured, endpoints, endpoint));
  }

  /** Retries a rejected request if the error is transient, and fails it otherwise. */
  #refused(request: Request<Connection>, error: unknown): void {
    const refusal = readServiceError(error);
    if (isTransient(refusal.code) && !forbidsRetry(error) && canRetry(request)) {
      request.refusal = refusal;
      this.#requests.postpone(request, monotonic() + backoffMs(request.sends));
      return;
    }
    const { via } = request;
    const canRenew = typeof this.#options.identity.credentials === 'function';
    if (canRenew && via && areCredentialsRejected(refusal.code)) {
      // the next connection uses renewed credentials
      request.refusal = refusal;
      void via.close();
      return this.#lost(via, refusal);
    }
    this.#requests.remove(request);
    request.settlement.reject(refusal);
  }

  #lost(connection: Connection, reason: Error): void {
    for (const request of this.#requests.requeue(connection)) request.settlement.reject(reason);
    if (connection !== this.#connection) return;
    this.#connection = undefined;
    this.#failover.failed({ fatal: isFatal(reason) });
    // never rejects: without a deadline it retries until it connects or the client is closed
    void this.#connect(undefined);
  }

  /**
   * Tries each endpoint in turn. Without a deadline it continues until it connects or the client is
   * closed. Meanwhile requests wait until their own deadlines pass or every ENI that responds has
   * rejected this client.
   */
  async #connect(deadline: Deadline | undefined): Promise<void> {
    let refusal: ServiceError | undefined;
    while (!this.#closing.signal.aborted) {
      const delayMs = this.#failover.delayMs();
      // the first attempts need no timer, which a test may have faked
      await (delayMs > 0 ? pause(delayMs, this.#closing.signal) : Promise.resolve());
      try {
        this.#adopt(await this.#open());
        return;
      } catch (error) {
        this.#failover.failed({ fatal: isFatal(error) });
        if (error instanceof ServiceError) refusal = error;
        const { allRefused, allFailed } = this.#failover;
        // the ENIs that are down would refuse the same credentials
        const isRefused = allRefused || (allFailed && refusal !== undefined);
        const reason = refusal ?? error;
        if (isRefused) {
          for (const request of this.#requests.clear()) request.settlement.reject(reason);
          refusal = undefined;
        }
        if (deadline !== undefined && (isRefused || (allFailed && hasPassed(deadline)))) {
          await this.close();
          throw reason;
        }
      }
    }
  }

  async #open(): Promise<Connection> {
    return await Connection.open(this.#failover.next(), this.#options, {
      received: (connection, message) => this.#received(connection, message),
      lost: (connection, reason) => this.#lost(connection, reason),
    });
  }

  #adopt(connection: Connection): void {
    if (this.#closing.signal.aborted) {
      void connection.close();
      return;
    }
    this.#connection = connection;
    this.#subscriptions.renew();
    this.#pump();
  }
}

const closedError = (): KeyspanError =>
  new KeyspanError('KeyspanConnection', 'the client is closed');
