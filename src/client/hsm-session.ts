import { LIMITS } from '../core/limits.js';
import type { CliRole } from '../protocol/hsm/session.js';
import type {
  BriefKey,
  ChangedUser,
  CliUser,
  DescribedKey,
  ListedUser,
} from '../protocol/hsm/session-results.js';
import { decodeBlob } from './kms-actions.js';
import type { CallOptions } from './requests.js';
import {
  HsmLogin,
  type ActionParams,
  type SessionCaller,
  type SessionOptions,
} from './hsm-login.js';
import { HsmQuorum } from './hsm-quorum.js';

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
export type ChangePasswordRequest = Omit<ActionParams<'UserChangePassword'>, 'withReceipt'>;
export type ChangeMfaRequest = ActionParams<'UserChangeMfa'>;
export type ChangeQuorumRequest = ActionParams<'UserChangeQuorum'>;

/** A page of keys. */
export interface FoundKeys<K> {
  readonly keys: readonly K[];
  /** the total number of matching keys */
  readonly total: number;
  /** whether more keys follow. To get them, pass this page's last `key-reference` as `after` */
  readonly more: boolean;
}

export interface KeyPair {
  readonly publicKey: DescribedKey;
  readonly privateKey: DescribedKey;
}

/**
 * An HSM user's login to all HSMs of a cluster. The login stays valid when the client switches to
 * another ENI. It expires after 30 minutes of inactivity, or when the daemon restarts. When the
 * login expires, its session keys are lost. The client logs in again automatically, unless the user
 * has a second factor. It never retries a rejected password.
 *
 * Every method throws the same errors as `KeyspanClient.call`. To specify a key, pass its
 * `key-reference`.
 */
export class HsmSession implements AsyncDisposable {
  readonly username: string;
  readonly role: CliRole;
  readonly quorum: HsmQuorum;
  readonly #login: HsmLogin;

  private constructor(login: HsmLogin) {
    this.#login = login;
    this.username = login.username;
    this.role = login.role;
    this.quorum = new HsmQuorum(login);
  }

  /**
   * @throws ServiceError HsmCredentialsRefused, HsmUserLocked, HsmBusy, ...
   * @internal
   */
  static async open(caller: SessionCaller, options: SessionOptions): Promise<HsmSession> {
    const login = new HsmLogin(caller, options);
    await login.logIn();
    return new HsmSession(login);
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
    return this.#login.call('KeyFind', request, options);
  }

  /** Generates an AES key or a generic secret. */
  async generateKey(request: GenerateKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#login.call('KeyGenerate', request, options)).key;
  }

  /** Generates a key pair. */
  generateKeyPair(request: GenerateKeyPairRequest, options: CallOptions = {}): Promise<KeyPair> {
    return this.#login.call('KeyGeneratePair', request, options);
  }

  /** Imports a public key in PEM. */
  async importKey(request: ImportKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#login.call('KeyImport', request, options)).key;
  }

  /** @returns the public key in PEM (SubjectPublicKeyInfo) */
  async publicKey(reference: string, options?: CallOptions): Promise<string> {
    return (await this.#login.call('KeyPublic', { key: reference }, options)).pem;
  }

  /** @returns the wrapped key and, for GCM, the IV */
  async wrapKey(
    request: WrapKeyRequest,
    options?: CallOptions,
  ): Promise<{ readonly data: Uint8Array<ArrayBuffer>; readonly iv?: Uint8Array<ArrayBuffer> }> {
    const { data, iv } = await this.#login.call('KeyWrap', request, options);
    return { data: decodeBlob(data), ...(iv === undefined ? {} : { iv: decodeBlob(iv) }) };
  }

  /** Imports a wrapped key. */
  async unwrapKey(request: UnwrapKeyRequest, options?: CallOptions): Promise<DescribedKey> {
    return (await this.#login.call('KeyUnwrap', request, options)).key;
  }

  /** Signs data, or a digest if `digested` is set. */
  sign(request: SignRequest, options?: CallOptions): Promise<Uint8Array<ArrayBuffer>> {
    // not async, for speed: applications sign thousands of times a second
    const answer = this.#login.call('KeySign', request, options);
    return answer.then(({ signature }) => decodeBlob(signature));
  }

  /** @returns whether the signature is valid */
  async verify(request: VerifyRequest, options?: CallOptions): Promise<boolean> {
    return (await this.#login.call('KeyVerify', request, options)).valid;
  }

  /** Changes an attribute of the user's own key. Only an admin can set `trusted`. */
  async setAttribute(request: SetAttributeRequest, options?: CallOptions): Promise<void> {
    await this.#login.call('KeySetAttribute', request, options);
  }

  /** Lets another crypto-user use the key. */
  async share(request: ShareRequest, options?: CallOptions): Promise<void> {
    await this.#login.call('KeyShare', request, options);
  }

  /** Stops sharing the key with a user. */
  async unshare(request: ShareRequest, options?: CallOptions): Promise<void> {
    await this.#login.call('KeyUnshare', request, options);
  }

  /** Deletes the user's own key from every HSM. */
  async deleteKey(reference: string, options?: CallOptions): Promise<void> {
    await this.#login.call('KeyDelete', { key: reference }, options);
  }

  /**
   * Copies a key to a related cluster, such as one created from a backup of this cluster.
   * @param to a session on the destination cluster, logged in as the same user or as an admin
   */
  async replicateKey(
    reference: string,
    to: HsmSession,
    options?: CallOptions,
  ): Promise<DescribedKey> {
    return (await this.#login.callTo('KeyReplicate', to.#login, { key: reference }, options)).key;
  }

  /** Lists the users of all active HSMs. */
  async listUsers(options?: CallOptions): Promise<readonly ListedUser[]> {
    return (await this.#login.call('UserList', { cluster: this.#login.cluster }, options)).users;
  }

  /** Creates a user on every active HSM. Admins only. */
  createUser(request: CreateUserRequest, options?: CallOptions): Promise<ChangedUser> {
    return this.#login.call('UserCreate', request, options);
  }

  /** Deletes a user. Admins only. */
  deleteUser(request: DeleteUserRequest, options?: CallOptions): Promise<ChangedUser> {
    // pick the fields, because callers may pass the object used to create the user, which includes
    // the password
    const { username, role, approval } = request;
    const user = { username, role, ...(approval && { approval }) };
    return this.#login.call('UserDelete', user, options);
  }

  /**
   * Copies a user to a related cluster, as `replicateKey` does for a key. Admins only.
   * @param to an admin's session on the destination cluster
   */
  async replicateUser(user: CliUser, to: HsmSession, options?: CallOptions): Promise<ListedUser> {
    const { username, role } = user;
    return (await this.#login.callTo('UserReplicate', to.#login, { username, role }, options)).user;
  }

  /**
   * Changes the user's own password. An admin can change any user's password, which also unlocks
   * that user.
   */
  changePassword(request: ChangePasswordRequest, options?: CallOptions): Promise<ChangedUser> {
    return this.#login.changePassword(request, options);
  }

  /**
   * Registers or removes a key as the second factor. Registering needs signed tokens from
   * `quorum.generate({ service: 'registration' })`.
   */
  changeMfa(request: ChangeMfaRequest, options?: CallOptions): Promise<ChangedUser> {
    return this.#login.call('UserChangeMfa', request, options);
  }

  /**
   * Registers the key with which the user signs quorum approvals. Pass signed registration tokens,
   * as for `changeMfa`.
   */
  changeQuorum(request: ChangeQuorumRequest, options?: CallOptions): Promise<CliUser> {
    return this.#login.call('UserChangeQuorum', request, options);
  }

  /** Logs out and deletes the session keys. */
  logout(options?: CallOptions): Promise<void> {
    return this.#login.logout(options);
  }

  /** Calls `logout`. If that fails, the login is left to expire. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.logout({ timeoutMs: LIMITS.close_grace_ms }).catch(() => undefined);
  }
}
