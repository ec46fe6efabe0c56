import { randomUUID } from 'node:crypto';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  isApproved,
  isChange,
  type BriefKey,
  type CliRole,
  type ChangedUser,
  type CliUser,
  type DescribedKey,
  type HsmSessionAction,
  type HsmSessionParams,
  type HsmSessionResults,
  type ListedToken,
  type ListedUser,
  type QuorumValues,
  type SignedToken,
  type UnsignedToken,
} from '../protocol/hsm/session.js';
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
   * For a user with a second factor: signs a token with the user's key (RSA PKCS #1 v1.5 with
   * SHA-256). Called once per HSM.
   */
  readonly secondFactor?: (token: Uint8Array) => Uint8Array | Promise<Uint8Array>;
}

/** The parameters of an action, without the login. */
type ActionParams<A extends HsmSessionAction> = Omit<HsmSessionParams<A>, 'session'>;

export type FindRequest = Omit<ActionParams<'KeyFind'>, 'verbose'>;
export type GenerateKeyRequest = ActionParams<'KeyGenerate'>;
export type GenerateKeyPairRequest = ActionParams<'KeyGeneratePair'>;
export type ImportKeyRequest = ActionParams<'KeyImport'>;
export type WrapKeyRequest = ActionParams<'KeyWrap'>;
export type UnwrapKeyRequest = ActionParams<'KeyUnwrap'>;
export type SignRequest = ActionParams<'KeySign'>;
export type VerifyRequest = ActionParams<'KeyVerify'>;
export type SetAttributeRequest = ActionParams<'KeySetAttribute'>;
export type ShareRequest = ActionParams<'KeyShare'>;
export type CreateUserRequest = ActionParams<'UserCreate'>;
export type DeleteUserRequest = ActionParams<'UserDelete'>;
export type ChangePasswordRequest = ActionParams<'UserChangePassword'>;
export type ChangeMfaRequest = ActionParams<'UserChangeMfa'>;
export type ChangeQuorumRequest = ActionParams<'UserChangeQuorum'>;

/** A page of keys. */
export interface FoundKeys<K> {
  readonly keys: readonly K[];
  /** the total number of matching keys */
  readonly total: number;
  /** whether more keys follow; pass the last reference as `after` to get them */
  readonly more: boolean;
}

export interface KeyPair {
  readonly publicKey: DescribedKey;
  readonly privateKey: DescribedKey;
}

/** The client that a session uses. */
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

/** Concatenates the tokens for an approval. Each approver signs the result with SHA-256. */
export const joinTokens = (tokens: readonly UnsignedToken[]): Uint8Array =>
  Buffer.concat(tokens.map(({ token }) => token));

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

/**
 * An HSM user's login on all HSMs of a cluster, independent of the ENI in use. If the login expires
 * (after half an hour of inactivity, or when the daemon restarts), a session without a second
 * factor logs in again automatically, but its session keys are lost. A rejected password is never
 * retried.
 *
 * Every method throws the same errors as `KeyspanClient.call`. Keys are identified by their
 * references.
 */
export class HsmSession implements AsyncDisposable {
  readonly username: string;
  readonly role: CliRole;
  /** quorum approvals (M of N) */
  readonly quorum: HsmQuorum;
  readonly #caller: SessionCaller;
  readonly #options: SessionOptions;
  #password: string;
  /** the id that the daemon assigned to the login */
  #loginId = '';
  #isLoggedOut = false;
  /** a pending login, shared by all requests that wait for it */
  #pendingLogin: Promise<void> | undefined;
  /** the error that prevents this session from logging in again */
  #refusal: unknown;

  private constructor(caller: SessionCaller, options: SessionOptions) {
    this.#caller = caller;
    this.#options = options;
    this.#password = options.password;
    this.username = options.username.toLowerCase();
    this.role = options.role ?? 'crypto-user';
    this.quorum = new HsmQuorum((action, request, more) => this.#call(action, request, more));
  }

  /** @throws ServiceError HsmCredentialsRefused, HsmUserLocked, HsmBusy, ... */
  static async open(caller: SessionCaller, options: SessionOptions): Promise<HsmSession> {
    const session = new HsmSession(caller, options);
    await session.#logIn();
    return session;
  }

  /**
   * Finds the user's own keys, keys shared with the user, and public keys. The results are sorted.
   */
  find(
    request: FindRequest & { readonly verbose: true },
    options?: CallOptions,
  ): Promise<FoundKeys<DescribedKey>>;
  find(request?: FindRequest, options?: CallOptions): Promise<FoundKeys<BriefKey>>;
  find(
    request: FindRequest & { readonly verbose?: boolean } = {},
    options?: CallOptions,
  ): Promise<FoundKeys<DescribedKey | BriefKey>> {
    return this.#call('KeyFind', request, options);
  }

  async generateKey(request: GenerateKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#call('KeyGenerate', request, options)).key;
  }

  /** Generates a key pair. This can take seconds for a large RSA key. */
  generateKeyPair(request: GenerateKeyPairRequest, options: CallOptions = {}): Promise<KeyPair> {
    const patient = { timeoutMs: LIMITS.client_key_pair_timeout_ms, ...options };
    return this.#call('KeyGeneratePair', request, patient);
  }

  /** Imports a public key in PEM. */
  async importKey(request: ImportKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#call('KeyImport', request, options)).key;
  }

  /** @returns the public key in PEM (SubjectPublicKeyInfo) */
  async publicKey(reference: string, options?: CallOptions): Promise<string> {
    return (await this.#call('KeyPublic', { key: reference }, options)).pem;
  }

  /** @returns the wrapped key and, for GCM, the IV */
  async wrapKey(
    request: WrapKeyRequest,
    options?: CallOptions,
  ): Promise<{ readonly data: Uint8Array; readonly iv?: Uint8Array }> {
    const { data, iv } = await this.#call('KeyWrap', request, options);
    return { data: decodeBlob(data), ...(iv === undefined ? {} : { iv: decodeBlob(iv) }) };
  }

  async unwrapKey(request: UnwrapKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#call('KeyUnwrap', request, options)).key;
  }

  sign(request: SignRequest, options?: CallOptions): Promise<Uint8Array> {
    // not async, for speed: applications sign thousands of times a second
    const answer = this.#call('KeySign', request, options);
    return answer.then(({ signature }) => decodeBlob(signature));
  }

  /** @returns whether the signature is valid */
  async verify(request: VerifyRequest, options?: CallOptions): Promise<boolean> {
    return (await this.#call('KeyVerify', request, options)).valid;
  }

  async setAttribute(request: SetAttributeRequest, options?: CallOptions): Promise<void> {
    await this.#call('KeySetAttribute', request, options);
  }

  /** Lets another crypto-user use the key. */
  async share(request: ShareRequest, options?: CallOptions): Promise<void> {
    await this.#call('KeyShare', request, options);
  }

  async unshare(request: ShareRequest, options?: CallOptions): Promise<void> {
    await this.#call('KeyUnshare', request, options);
  }

  async deleteKey(reference: string, options?: CallOptions): Promise<void> {
    await this.#call('KeyDelete', { key: reference }, options);
  }

  /**
   * @param to a session of the same user, or of an admin, on a cluster with the same backup history
   */
  async replicateKey(
    reference: string,
    to: HsmSession,
    options?: CallOptions,
  ): Promise<DescribedKey> {
    return (await this.#callTo('KeyReplicate', to, { key: reference }, options)).key;
  }

  async listUsers(options?: CallOptions): Promise<readonly ListedUser[]> {
    const { cluster } = this.#options;
    return (await this.#call('UserList', { cluster }, options)).users;
  }

  createUser(request: CreateUserRequest, options?: CallOptions): Promise<ChangedUser> {
    return this.#call('UserCreate', request, options);
  }

  deleteUser(request: DeleteUserRequest, options?: CallOptions): Promise<ChangedUser> {
    // pick the fields, because callers may pass the object used to create the user, which includes
    // the password
    const { username, role, approval } = request;
    const user = { username, role, ...(approval && { approval }) };
    return this.#call('UserDelete', user, options);
  }

  /** @param to a session of an admin on a cluster with the same backup history */
  async replicateUser(user: CliUser, to: HsmSession, options?: CallOptions): Promise<ListedUser> {
    const { username, role } = user;
    return (await this.#callTo('UserReplicate', to, { username, role }, options)).user;
  }

  async changePassword(
    request: ChangePasswordRequest,
    options?: CallOptions,
  ): Promise<ChangedUser> {
    const isOwn = request.username.toLowerCase() === this.username;
    try {
      const changed = await this.#call('UserChangePassword', request, options);
      if (isOwn) this.#password = request.password;
      return changed;
    } catch (error) {
      // some HSMs may already have the new password, so do not log in automatically with either one
      if (isOwn && mayHaveSucceeded(error)) this.#refusal ??= error;
      throw error;
    }
  }

  /**
   * Registers or removes a key as the second factor. Registering needs signed tokens from
   * `quorum.generate('registration')`.
   */
  changeMfa(request: ChangeMfaRequest, options?: CallOptions): Promise<ChangedUser> {
    return this.#call('UserChangeMfa', request, options);
  }

  /** Registers the user's key for approvals. It needs signed tokens, like `changeMfa`. */
  changeQuorum(request: ChangeQuorumRequest, options?: CallOptions): Promise<CliUser> {
    return this.#call('UserChangeQuorum', request, options);
  }

  /** Logs out and deletes the session keys. */
  async logout(options?: CallOptions): Promise<void> {
    if (this.#isLoggedOut) return;
    this.#isLoggedOut = true;
    try {
      await callDataPlane(this.#caller, 'UserLogout', { session: this.#loginId }, options);
    } catch (error) {
      if (!hasEnded(error)) throw error;
    }
  }

  /** Calls `logout`. If that fails, the login is left to expire. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.logout({ timeoutMs: LIMITS.close_grace_ms }).catch(() => undefined);
  }

  #call<A extends HsmSessionAction>(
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

  /** Like `#call`, but for an action that uses two logins, either of which may have expired. */
  async #callTo<A extends HsmSessionAction>(
    action: A,
    to: HsmSession,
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
      await this.#call('HsmInfo', {});
      await to.#call('HsmInfo', {});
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
    this.#pendingLogin ??= this.#logIn().finally(() => (this.#pendingLogin = undefined));
    await this.#pendingLogin;
  }

  async #logIn(): Promise<void> {
    const { username, role } = this;
    const { cluster } = this.#options;
    const mfa = await this.#signTokens();
    const user = { cluster, username, role, password: this.#password, mfa };
    try {
      const { session } = await callDataPlane(this.#caller, 'UserLogin', user);
      this.#loginId = session;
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

type Call = <A extends HsmSessionAction>(
  action: A,
  request: object,
  options?: CallOptions,
) => Promise<HsmSessionResults[A]>;

/** Quorum authentication: operations that M of N users must approve. */
export class HsmQuorum {
  readonly #call: Call;

  constructor(call: Call) {
    this.#call = call;
  }

  /**
   * Generates one token per HSM, valid for ten minutes and only for this login. Approvers sign
   * `joinTokens(tokens)`, and an approval is `{ data: joinTokens(tokens), signatures }`. For a
   * registration, each token is signed separately.
   */
  async generate(
    request: ActionParams<'QuorumGenerate'>,
    options?: CallOptions,
  ): Promise<readonly UnsignedToken[]> {
    const { tokens } = await this.#call('QuorumGenerate', request, options);
    return tokens.map(({ hsm, token }) => ({ hsm, token: decodeBlob(token) }));
  }

  async list(options?: CallOptions): Promise<readonly ListedToken[]> {
    return (await this.#call('QuorumList', {}, options)).tokens;
  }

  values(options?: CallOptions): Promise<QuorumValues> {
    return this.#call('QuorumListValues', {}, options);
  }

  /** Sets how many admins must approve the operations of a service. Admins only. */
  async setValue(request: ActionParams<'QuorumSetValue'>, options?: CallOptions): Promise<void> {
    await this.#call('QuorumSetValue', request, options);
  }

  /** Deletes the user's own tokens or, for admins, those of all users. */
  async delete(scope: 'user' | 'all', options?: CallOptions): Promise<void> {
    await this.#call('QuorumDelete', { scope }, options);
  }
}
