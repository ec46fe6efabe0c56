import type { ListedToken, QuorumValues, UnsignedToken } from '../protocol/hsm/session-results.js';
import { readBytes } from './calls/arguments.js';
import { joinBytes } from './calls/own-memory.js';
import { decodeBlob } from './kms-actions.js';
import type { CallOptions } from './requests.js';
import type { ActionParams, HsmLogin } from './hsm-login.js';

/**
 * Concatenates the quorum tokens from `HsmQuorum.generate`. Each approver signs the result with
 * SHA-256.
 */
export const joinTokens = (tokens: readonly UnsignedToken[]): Uint8Array<ArrayBuffer> =>
  joinBytes(tokens.map(({ token }) => readBytes('A token', token)));

/** Quorum authentication: operations that M of N users must approve. */
export class HsmQuorum {
  readonly #login: HsmLogin;

  constructor(login: HsmLogin) {
    this.#login = login;
  }

  /**
   * Generates one quorum token per HSM. The tokens are valid for ten minutes, and only in this
   * session. Each approver signs `joinTokens(tokens)`. To register an MFA or quorum key, pass
   * `service: 'registration'`, and sign each token separately with that key.
   */
  async generate(
    request: ActionParams<'QuorumGenerate'>,
    options?: CallOptions,
  ): Promise<readonly (UnsignedToken & { readonly token: Uint8Array<ArrayBuffer> })[]> {
    const { tokens } = await this.#login.call('QuorumGenerate', request, options);
    return tokens.map(({ hsm, token }) => ({ hsm, token: decodeBlob(token) }));
  }

  /** Lists the current tokens. */
  async list(options?: CallOptions): Promise<readonly ListedToken[]> {
    return (await this.#login.call('QuorumList', {}, options)).tokens;
  }

  /**
   * Returns the number of approvals that each service requires. A service is a group of operations,
   * such as `user` for managing users.
   */
  values(options?: CallOptions): Promise<QuorumValues> {
    return this.#login.call('QuorumListValues', {}, options);
  }

  /** Sets how many admins must approve the operations of a service. Admins only. */
  async setValue(request: ActionParams<'QuorumSetValue'>, options?: CallOptions): Promise<void> {
    await this.#login.call('QuorumSetValue', request, options);
  }

  /**
   * Deletes the user's own quorum tokens. An admin can pass `'all'` to delete every user's tokens.
   */
  async delete(scope: 'user' | 'all', options?: CallOptions): Promise<void> {
    await this.#login.call('QuorumDelete', { scope }, options);
  }
}
