import { randomUUID } from 'node:crypto';
import { KeyspanError } from '../core/errors.js';
import { hasCode } from '../core/errors/retryable.js';
import { LIMITS } from '../core/limits.js';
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
import { readBytes, requireKnownOptions, usageError } from './calls/arguments.js';
import { doubtIfRepeated, RefusedCall, takeRefusal } from './calls/refused-call.js';
import { readSessionRequest } from './calls/request-fields.js';
import { SharedWait } from './calls/shared-wait.js';
import { decodeBlob } from './kms-actions.js';
import { readCallOptions, type Answer, type CallOptions } from './requests.js';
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
  readonly secondFactor?: (token: Uint8Array<ArrayBuffer>) => Uint8Array | Promise<Uint8Array>;
}

const SESSION_OPTIONS = ['username', 'password', 'role', 'cluster', 'secondFactor'];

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
  error instanceof ServiceError ? AMBIGUOUS.has(error.code) : !hasCode('KeyspanUsage')(error);
const AMBIGUOUS = new Set(['KeyspanRefused', 'VaultTimeout', 'InternalFailure']);

const loggedOut = (): KeyspanError =>
  new KeyspanError('HsmNotLoggedIn', 'the session was logged out');

const isTimeout = hasCode('KeyspanDeadlineExceeded');

const isRefusal = (error: unknown): boolean =>
  error instanceof ServiceError && !isTransient(error.code);

/** A login that the daemon knows by its id. It sends a session's requests and renews itself. */
export class HsmLogin {
  readonly username: string;
  readonly role: CliRole;
  readonly cluster: string | undefined;
  readonly #caller: SessionCaller;
  readonly #secondFactor: SessionOptions['secondFactor'];
  #password: string;
  /** the id that the daemon assigned to the login */
  #loginId = '';
  /** shows the daemon that a repeated login is not a guess, so that it cannot lock the user */
  #receipt: string | undefined;
  #isLoggedOut = false;
  /** a pending login, shared by all requests that wait for it */
  #pendingLogin: SharedWait | undefined;
  /** the error that prevents this session from logging in again */
  #refusal: unknown;

  constructor(caller: SessionCaller, given: SessionOptions) {
    const options = requireKnownOptions('session', given, SESSION_OPTIONS);
    if (typeof options.username !== 'string' || typeof options.password !== 'string')
      throw usageError('A session needs a username and a password, as strings.');
    this.#caller = caller;
    this.cluster = options.cluster;
    this.#secondFactor = options.secondFactor;
    this.#password = options.password;
    this.username = options.username.toLowerCase();
    this.role = options.role ?? 'crypto-user';
  }

  /** After a change of this user's own password, the session logs in with the new one. */
  async changePassword(given: object, options?: CallOptions): Promise<ChangedUser> {
    const request = readSessionRequest('UserChangePassword', given);
    const { username, password } = request;
    const isOwn = typeof username === 'string' && username.toLowerCase() === this.username;
    if (!isOwn || typeof password !== 'string')
      return await this.call('UserChangePassword', request, options);
    const params = { ...request, withReceipt: true };
    try {
      const { receipt, ...changed } = await this.call('UserChangePassword', params, options);
      this.#password = password;
      this.#receipt = receipt;
      return changed;
    } catch (error) {
      // some HSMs may already have the new password, so do not log in automatically with either one
      if (mayHaveSucceeded(error)) this.#refusal ??= error;
      throw error;
    }
  }

  async logout(given?: CallOptions): Promise<void> {
    const options = readCallOptions(given);
    if (this.#isLoggedOut) return;
    this.#isLoggedOut = true;
    try {
      await callDataPlane(this.#caller, 'UserLogout', { session: this.#loginId }, options);
    } catch (error) {
      if (!hasEnded(error)) throw error;
    }
  }

  async call<A extends HsmSessionAction>(
    action: A,
    request: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    const name = this.#loginId;
    const sent = this.#addLogin(readSessionRequest(action, request));
    // reuse the idempotency token, so that a request that ran before a restart is not repeated
    // after the new login
    const once = withIdempotencyToken(action, sent, readCallOptions(options));
    try {
      return await this.#ask(action, sent, once);
    } catch (error) {
      if (!hasEnded(error)) throw error;
      const rest = new RefusedCall(error, sent, once);
      return await rest.finish(async () => {
        await this.#renew(name, error, rest);
        return await this.#askAgain(action, rest.params, rest.options);
      });
    }
  }

  /** Like `call`, but for an action that uses two logins, either of which may have expired. */
  async callTo<A extends HsmSessionAction>(
    action: A,
    to: HsmLogin,
    request: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    const once = withIdempotencyToken(action, request, readCallOptions(options));
    const sent = this.#addLogin({ ...request, destination: to.#current() });
    try {
      return await this.#ask(action, sent, once);
    } catch (error) {
      if (!hasEnded(error)) throw error;
      const rest = new RefusedCall(error, sent, once);
      return await rest.finish(async () => {
        // probe both so that only the expired login is renewed; renewing the other would lose its
        // session keys
        await this.call('HsmInfo', {}, rest.stepOptions);
        await to.call('HsmInfo', {}, rest.stepOptions);
        const params = { ...rest.params, destination: to.#current() };
        return await this.#askAgain(action, params, rest.options);
      });
    }
  }

  /** The last attempt, whose error the application may keep. */
  async #askAgain<A extends HsmSessionAction>(
    action: A,
    request: object,
    options: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    try {
      return await this.#ask(action, this.#addLogin(request), options);
    } catch (error) {
      throw doubtIfRepeated(error, takeRefusal(error));
    }
  }

  #ask<A extends HsmSessionAction>(
    action: A,
    params: object,
    options?: CallOptions,
  ): Promise<HsmSessionResults[A]> {
    return callDataPlane(this.#caller, action, params as HsmSessionParams<A>, options);
  }

  #addLogin(request: object): object {
    return { ...request, session: this.#current() };
  }

  #current(): string {
    if (this.#isLoggedOut) throw loggedOut();
    return this.#loginId;
  }

  /**
   * Logs in again, unless another request already did.
   * @throws the `ended` error if the session cannot log in again automatically
   */
  async #renew(name: string, ended: unknown, call: RefusedCall): Promise<void> {
    this.#current();
    if (this.#loginId !== name) return;
    if (this.#refusal !== undefined) throw this.#refusal;
    if (this.#secondFactor) throw ended;
    const isShared = this.#pendingLogin !== undefined;
    const login = (this.#pendingLogin ??= new SharedWait(this.#logInAgain(call.loginOptions)));
    try {
      await call.waitFor(login);
    } catch (error) {
      // the call that started the login may have had less time than this one
      if (!isShared || !isTimeout(error) || this.#pendingLogin === login) throw error;
      await this.#renew(name, ended, call);
    }
  }

  async #logInAgain(options: CallOptions): Promise<void> {
    await this.logIn(options).finally(() => (this.#pendingLogin = undefined));
    if (!this.#isLoggedOut) return;
    // `logout` came too early to end this login, which otherwise is left to expire
    const brief = { timeoutMs: LIMITS.close_grace_ms };
    const params = { session: this.#loginId };
    callDataPlane(this.#caller, 'UserLogout', params, brief).catch(() => undefined);
  }

  async logIn(options?: CallOptions): Promise<void> {
    const { cluster, username, role } = this;
    const mfa = await this.#signTokens();
    const user = { cluster, username, role, password: this.#password, mfa, receipt: this.#receipt };
    try {
      const { session, receipt } = await callDataPlane(this.#caller, 'UserLogin', user, options);
      this.#loginId = session;
      this.#receipt = receipt;
    } catch (error) {
      if (isRefusal(error)) this.#refusal = error;
      throw error;
    }
  }

  async #signTokens(): Promise<SignedToken[] | undefined> {
    const secondFactor = this.#secondFactor;
    if (!secondFactor) return undefined;
    const { cluster, username, role } = this;
    const user = { cluster, username, role };
    const { tokens } = await callDataPlane(this.#caller, 'UserMfaTokens', user);
    const signed: SignedToken[] = [];
    for (const { token: blob } of tokens) {
      const token = decodeBlob(blob);
      signed.push({
        token,
        signature: readBytes('The result of secondFactor', await secondFactor(token)),
      });
    }
    return signed;
  }
}

/** The parameters of an action, without the login. */
export type ActionParams<A extends HsmSessionAction> = Omit<HsmSessionParams<A>, 'session'>;
