import { randomUUID } from 'node:crypto';
import { KeyspanError } from '../core/errors.js';
import {
  isApproved,
  isChange,
  type CliRole,
  type HsmSessionAction,
  type HsmSessionParams,
  type SignedToken,
  type HsmSessionResults,
} from '../protocol/hsm/session.js';
import type { ChangedUser } from '../protocol/hsm/session-results.js';
import { decodeBlob } from './kms-actions.js';
import type { Answer, CallOptions } from './requests.js';
import { isTransient } from './retry.js';
import { ServiceError } from './service-error.js';

/** The user to log in, and the cluster. */
export interface SessionOptions {
  readonly username: string;
  readonly password: string;
  /** `crypto-user` by default */
  readonly role?: CliRole;
  /** by default the cluster that the client is connected to */
  readonly cluster?: string;
  /**
   * Required if the user has a second factor. The client calls this function once per HSM. It must
   * sign `token` with the user's MFA key (RSA PKCS #1 v1.5 with SHA-256).
   */
  readonly secondFactor?: (token: Uint8Array) => Uint8Array | Promise<Uint8Array>;
}

/** The client through which an `HsmSession` sends its requests. */
export interface SessionCaller {
  call(action: string, params: object, options?: CallOptions): Promise<Answer>;
}

/** Sends a request to the data plane and types the result. */
export function callDataPlane<A extends HsmSessionAction>(
  caller: SessionCaller,
  action: A,
  params: HsmSessionParams<A>,
  options: CallOptions = {},
): Promise<HsmSessionResults[A]> {
  const answer = caller.call(action, params, withIdempotencyToken(action, params, options));
  return answer.then(({ result }) => result as unknown as HsmSessionResults[A]);
}

/**
 * Adds an idempotency token to requests that must not run twice: mutating requests, and requests
 * with a single-use approval.
 */
function withIdempotencyToken(
  action: HsmSessionAction,
  params: object,
  options: CallOptions = {},
): CallOptions {
  const isNamed = options.token !== undefined || !(isChange(action) || isApproved(params));
  return isNamed ? options : { ...options, token: randomUUID() };
}

const hasEnded = (error: unknown): boolean =>
  error instanceof ServiceError && error.code === 'HsmNotLoggedIn';

/** Whether the request may have been performed, at least on some HSMs. */
const mayHaveSucceeded = (error: unknown): boolean =>
  !(error instanceof ServiceError) || AMBIGUOUS.has(error.code);
const AMBIGUOUS = new Set(['KeyspanRefused', 'VaultTimeout', 'InternalFailure']);

const loggedOut = (): KeyspanError =>
  new KeyspanError('HsmNotLoggedIn', 'the session was logged out');

const isRefusal = (error: unknown): boolean =>
  error instanceof ServiceError && !isTransient(error.code);

/** A login that the daemon knows by its id. It sends a session's requests and renews itself. */
export class HsmLogin {
  readonly username: string;
  readonly role: CliRole;
  readonly #caller: SessionCaller;
  readonly #options: SessionOptions;
  #password: string;
  /** the id that the daemon assigned to the login */
  #loginId = '';
  /** shows the daemon that a repeated login is not a guess, so that it cannot lock the user */
  #receipt: string | undefined;
  #isLoggedOut = false;
  /** a pending login, shared by all requests that wait for it */
  #pendingLogin: Promise<void> | undefined;
  /** the error that prevents this session from logging in again */
  #refusal: unknown;

  constructor(caller: SessionCaller, options: SessionOptions) {
    this.#caller = caller;
    this.#options = options;
    this.#password = options.password;
    this.username = options.username.toLowerCase();
    this.role = options.role ?? 'crypto-user';
  }

  /** Changes this user's own password, and logs in with the new one from then on. */
  async changeOwnPassword(
    request: { readonly password: string },
    options?: CallOptions,
  ): Promise<ChangedUser> {
    // a daemon of 0.3.0 gives no receipts, and would refuse the field
    const params = this.#receipt ? { ...request, withReceipt: true } : request;
    try {
      const { receipt, ...changed } = await this.call('UserChangePassword', params, options);
      this.#password = request.password;
      this.#receipt = receipt;
      return changed;
    } catch (error) {
      // some HSMs may already have the new password, so do not log in automatically with either one
      if (mayHaveSucceeded(error)) this.#refusal ??= error;
      throw error;
    }
  }

  async logout(options?: CallOptions): Promise<void> {
    if (this.#isLoggedOut) return;
    this.#isLoggedOut = true;
    try {
      await callDataPlane(this.#caller, 'UserLogout', { session: this.#loginId }, options);
    } catch (error) {
      if (!hasEnded(error)) throw error;
    }
  }

  call<A extends HsmSessionAction>(
    action: A,
    request: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    if (this.#isLoggedOut) return Promise.reject(loggedOut());
    const name = this.#loginId;
    // reuse the idempotency token, so that a request that ran before a restart is not repeated
    // after the new login
    const once = withIdempotencyToken(action, request, options);
    return this.#ask(action, request, once).catch(async (error: unknown) => {
      if (!hasEnded(error)) throw error;
      await this.#renew(name, error);
      return await this.#ask(action, request, once);
    });
  }

  /** Like `call`, but for an action that uses two logins, either of which may have expired. */
  async callTo<A extends HsmSessionAction>(
    action: A,
    to: HsmLogin,
    request: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    const once = withIdempotencyToken(action, request, options);
    const ask = (): Promise<HsmSessionResults[A]> =>
      this.#ask(action, { ...request, destination: to.#current() }, once);
    try {
      return await ask();
    } catch (error) {
      if (!hasEnded(error)) throw error;
      // probe both so that only the expired login is renewed; renewing the other would lose its
      // session keys
      await this.call('HsmInfo', {});
      await to.call('HsmInfo', {});
      return await ask();
    }
  }

  #ask<A extends HsmSessionAction>(
    action: A,
    request: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    const params = { ...request, session: this.#current() } as HsmSessionParams<A>;
    return callDataPlane(this.#caller, action, params, options);
  }

  #current(): string {
    if (this.#isLoggedOut) throw loggedOut();
    return this.#loginId;
  }

  /**
   * Logs in again, unless another request already did.
   * @throws the `ended` error if the session cannot log in again automatically
   */
  async #renew(name: string, ended: unknown): Promise<void> {
    this.#current();
    if (this.#loginId !== name) return;
    if (this.#refusal !== undefined) throw this.#refusal;
    if (this.#options.secondFactor) throw ended;
    this.#pendingLogin ??= this.logIn().finally(() => (this.#pendingLogin = undefined));
    await this.#pendingLogin;
  }

  async logIn(): Promise<void> {
    const { username, role } = this;
    const { cluster } = this.#options;
    const mfa = await this.#signTokens();
    const user = { cluster, username, role, password: this.#password, mfa, receipt: this.#receipt };
    try {
      const { session, receipt } = await callDataPlane(this.#caller, 'UserLogin', user);
      this.#loginId = session;
      this.#receipt = receipt;
    } catch (error) {
      if (isRefusal(error)) this.#refusal = error;
      throw error;
    }
  }

  async #signTokens(): Promise<SignedToken[] | undefined> {
    const { secondFactor, cluster } = this.#options;
    if (!secondFactor) return undefined;
    const { username, role } = this;
    const user = { cluster, username, role };
    const { tokens } = await callDataPlane(this.#caller, 'UserMfaTokens', user);
    const signed: SignedToken[] = [];
    for (const { token: blob } of tokens) {
      const token = decodeBlob(blob);
      signed.push({ token, signature: await secondFactor(token) });
    }
    return signed;
  }
}

/** The parameters of an action, without the login. */
export type ActionParams<A extends HsmSessionAction> = Omit<HsmSessionParams<A>, 'session'>;
