import { setMaxListeners } from 'node:events';
import { hasPassed, pause, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { Credentials } from '../../protocol/aws/signing.js';
import type { NotReady } from '../readiness.js';
import type { Outage } from '../requests.js';
import { ServiceError } from '../service-error.js';
import { Connection, isFatal, type ConnectionOptions, type ConnectionOwner } from './connection.js';
import { lookUpCredentials, LookupTimeout } from './credential-lookup.js';
import { Failover } from './failover.js';

export interface ConnectorOwner extends ConnectionOwner {
  /** aborts when the client is closed */
  readonly signal: AbortSignal;
  connected(connection: Connection): void;
  /** Every ENI that responds has refused this client. */
  refused(reason: unknown): void;
}

/** The time limit of a client's first connection. */
export interface ConnectLimit {
  readonly deadline: Deadline;
  /** whether the application has set it, so that it also bounds the credential provider */
  readonly isExplicit: boolean;
}

type Attempt = { readonly connection: Connection } | { readonly error: unknown };

/** Opens a client's connections, and knows why it has none. */
export class Connector {
  readonly failover: Failover;
  readonly #owner: ConnectorOwner;
  #options: ConnectionOptions;
  /** the last failure of an ENI */
  #eniError: unknown;
  /** the ENIs whose last answer in this outage was a refusal; others may be down meanwhile */
  readonly #refusals = new Map<string, unknown>();
  /** set from the start of a lookup until the provider gives credentials */
  #providerOutage: Outage | undefined;

  constructor(endpoints: readonly string[], options: ConnectionOptions, owner: ConnectorOwner) {
    this.failover = new Failover(endpoints);
    this.#options = options;
    this.#owner = owner;
  }

  /** why the client is not connected */
  get outage(): Outage {
    return this.#providerOutage ?? { what: 'no ENI could be reached', cause: this.#eniError };
  }

  /** the same as data, for as long as the client is not connected */
  get readiness(): NotReady {
    if (this.#providerOutage)
      return { isReady: false, reason: 'no-credentials', cause: this.#providerOutage.cause };
    const cause = [...this.#refusals.values()].at(-1) ?? this.#eniError;
    return { isReady: false, reason: isFatal(cause) ? 'refused' : 'unreachable', cause };
  }

  /** Records the loss of the client's connection. */
  lost(reason: Error): void {
    this.#eniError = reason;
    this.#refusals.clear();
    this.failover.failed({ fatal: isFatal(reason) });
  }

  /**
   * Reacts to a refusal of the identity with which a connection was opened.
   * @returns whether a new connection may have a better one
   */
  renewIdentity(): boolean {
    return typeof this.#options.identity.credentials === 'function' || this.#renewCertificate();
  }

  /**
   * Tries each endpoint in turn. Without a limit it never rejects, and continues until it connects
   * or the client is closed.
   */
  async connect(limit?: ConnectLimit): Promise<void> {
    const { failover } = this;
    const { signal } = this.#owner;
    let refusal: ServiceError | undefined;
    for (let isFirst = true; ; isFirst = false) {
      const delayMs = failover.delayMs();
      // the first attempts need no timer, which a test may have faked
      await (delayMs > 0 ? pause(delayMs, signal) : Promise.resolve());
      if (signal.aborted) return;
      const isLate = !isFirst && limit !== undefined && hasPassed(limit.deadline);
      const errors = await this.#tryTogether(isLate ? Math.max(1, failover.untried) : 1, limit);
      if (errors === undefined || signal.aborted) return;
      if (errors.some(isFatal) && this.#renewCertificate()) {
        refusal = undefined;
        failover.succeeded();
        continue;
      }
      for (const error of errors) failover.failed({ fatal: isFatal(error) });
      refusal = errors.findLast((error) => error instanceof ServiceError) ?? refusal;
      const reason = refusal ?? errors.at(-1);
      // the ENIs that are down would refuse the same credentials
      const isRefused = failover.allRefused || (failover.allFailed && refusal !== undefined);
      if (isRefused) {
        this.#owner.refused(reason);
        refusal = undefined;
      }
      if (limit === undefined) continue;
      const isOver = failover.allFailed && hasPassed(limit.deadline);
      if (isRefused || isOver || errors.at(-1) instanceof LookupTimeout) throw reason;
    }
  }

  /**
   * Tries the next endpoints at once, and gives the owner the first in their order that works.
   * @returns their errors, if none works
   */
  async #tryTogether(count: number, limit?: ConnectLimit): Promise<unknown[] | undefined> {
    const round = new AbortController();
    setMaxListeners(0, round.signal);
    const abort = (): void => round.abort();
    this.#owner.signal.addEventListener('abort', abort);
    const attempts = Array.from({ length: count }, () => this.#try(round.signal, limit));
    const errors: unknown[] = [];
    try {
      for (const [index, pending] of attempts.entries()) {
        const attempt = await pending;
        if ('connection' in attempt && attempt.connection.isOpen) {
          for (const other of attempts.slice(index + 1)) void other.then(discard);
          this.failover.continueAfter(attempt.connection.endpoint);
          this.#owner.connected(attempt.connection);
          return undefined;
        }
        errors.push('error' in attempt ? attempt.error : lostEarly(attempt.connection));
      }
      return errors;
    } finally {
      this.#owner.signal.removeEventListener('abort', abort);
      round.abort();
    }
  }

  async #try(signal: AbortSignal, limit: ConnectLimit | undefined): Promise<Attempt> {
    const endpoint = this.failover.next();
    try {
      const credentials = await this.#readCredentials(signal, limit);
      const attempt = { endpoint, credentials, signal };
      return { connection: await Connection.open(attempt, this.#options, this.#owner) };
    } catch (error) {
      if (!this.#providerOutage) this.#noteFailure(endpoint, error);
      return { error };
    }
  }

  #noteFailure(endpoint: string, error: unknown): void {
    this.#eniError = error;
    if (isFatal(error)) this.#refusals.set(endpoint, error);
    else this.#refusals.delete(endpoint);
  }

  async #readCredentials(
    signal: AbortSignal,
    limit: ConnectLimit | undefined,
  ): Promise<Credentials | undefined> {
    const source = this.#options.identity.credentials;
    if (typeof source !== 'function') return source;
    this.#providerOutage ??= { what: 'the credential provider did not answer' };
    const credentials = await lookUpCredentials(source, {
      signal,
      deadline: limit?.isExplicit ? limit.deadline : Infinity,
      onError: (cause) => {
        if (signal.aborted) return;
        this.#providerOutage = { what: 'the credential provider gave no credentials', cause };
      },
    });
    this.#providerOutage = undefined;
    return credentials;
  }

  #renewCertificate(): boolean {
    const renewed = this.#options.renewTls?.(this.#options.tls);
    if (renewed) this.#options = { ...this.#options, tls: renewed };
    return renewed !== undefined;
  }
}

function discard(attempt: Attempt): void {
  if ('connection' in attempt) void attempt.connection.close();
}

const lostEarly = ({ endpoint }: Connection): KeyspanError =>
  new KeyspanError('KeyspanConnection', `${endpoint}: closed right after the handshake`);
