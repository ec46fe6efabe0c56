import { createHmac, randomBytes } from 'node:crypto';
import { asBuffer, equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import type { BootId, ClusterId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { AdminService, QuorumService } from '../../protocol/hsm/session.js';
import {
  TOKEN_NONCE_BYTES,
  TOKEN_SERVICES,
  encodeToken,
  parseToken,
  type ParsedToken,
  type TokenService,
} from '../../protocol/hsm/quorum-token.js';
import type { Session } from './authority.js';

/** A quorum token that this HSM issued and that has not been used yet. */
export interface IssuedToken {
  readonly token: Uint8Array;
  readonly service: QuorumService;
  readonly session: number;
  readonly username: string;
  readonly key: string | undefined;
  readonly expiresMs: number;
}

export interface QuorumTokensOptions {
  readonly identity: { readonly hsm: HsmId; readonly cluster: ClusterId; readonly boot: BootId };
  /** monotonic time */
  readonly now: () => number;
}

/**
 * A user can have only one token at a time for these services (AWS CloudHSM User Guide, "quorum
 * token-sign generate").
 */
const ONE_AT_A_TIME: ReadonlySet<QuorumService> = new Set<AdminService>([
  'user',
  'quorum',
  'cluster',
]);

const toMapKey = (token: Uint8Array): string => asBuffer(token).toString('latin1');

/**
 * An HSM's quorum tokens, kept in memory only. A token is valid until it expires, its session logs
 * out, or the process exits. MFA challenges are not stored, because anyone may request them.
 * Instead they carry a MAC made with a key generated at boot, and only used ones are remembered.
 */
export class QuorumTokens {
  readonly #identity: QuorumTokensOptions['identity'];
  readonly #now: () => number;
  readonly #bootKey = randomBytes(32);
  readonly #issued = new Map<string, IssuedToken>();
  /** used challenges and their expiry times */
  readonly #used = new Map<string, number>();

  constructor({ identity, now }: QuorumTokensOptions) {
    this.#identity = identity;
    this.#now = now;
  }

  /**
   * @throws KeyspanError HsmAlreadyExists when the user already has such a token, HsmBusy at the
   * limit
   */
  issue(session: Session, service: QuorumService, key?: string): Uint8Array {
    const { id, username } = session;
    const isSame = (one: IssuedToken): boolean =>
      one.username === username && one.service === service && !this.#isExpired(one);
    if (ONE_AT_A_TIME.has(service) && [...this.#issued.values()].some(isSame)) {
      const message = `The user already has an active ${service} token. Delete it first`;
      throw new KeyspanError('HsmAlreadyExists', message);
    }
    this.#ensureCapacity();
    const token = this.#create({ service, username, session: id, key: key ?? '' });
    const expiresMs = this.#now() + LIMITS.quorum_token_ttl_ms;
    this.#issued.set(toMapKey(token), { token, service, session: id, username, key, expiresMs });
    return token;
  }

  #ensureCapacity(): void {
    if (this.#issued.size < LIMITS.quorum_tokens_max) return;
    for (const [name, one] of this.#issued) if (this.#isExpired(one)) this.#issued.delete(name);
    if (this.#issued.size < LIMITS.quorum_tokens_max) return;
    throw new KeyspanError(
      'HsmBusy',
      `an HSM holds at most ${LIMITS.quorum_tokens_max} tokens`,
      withKind('hsm-full'),
    );
  }

  #create(content: {
    service: TokenService;
    username: string;
    session: number;
    key: string;
  }): Buffer {
    const { hsm, cluster, boot } = this.#identity;
    const nonce = randomBytes(TOKEN_NONCE_BYTES);
    const issuedMs = this.#now();
    return encodeToken({ ...content, hsm, cluster, boot, nonce, issuedMs }, (body) =>
      this.#mac(body),
    );
  }

  #mac(body: Uint8Array): Buffer {
    return createHmac('sha256', this.#bootKey).update(body).digest();
  }

  #isExpired({ expiresMs }: IssuedToken): boolean {
    return expiresMs <= this.#now();
  }

  /** Finds an unexpired token that was issued to this session. */
  find(session: Session, token: Uint8Array): IssuedToken | undefined {
    const issued = this.#issued.get(toMapKey(token));
    return issued?.session === session.id && !this.#isExpired(issued) ? issued : undefined;
  }

  consume({ token }: IssuedToken): void {
    this.#issued.delete(toMapKey(token));
  }

  /** Lists the unexpired tokens. */
  list(): (IssuedToken & { readonly expiresInMs: number })[] {
    const now = this.#now();
    return [...this.#issued.values()]
      .filter((one) => !this.#isExpired(one))
      .map((one) => ({ ...one, expiresInMs: one.expiresMs - now }));
  }

  /**
   * Deletes tokens. `username` limits the deletion to one user, and `among` to the given tokens.
   */
  delete(username?: string, among?: readonly Uint8Array[]): void {
    for (const name of among?.map(toMapKey) ?? [...this.#issued.keys()]) {
      const issued = this.#issued.get(name);
      const matchesUser = username === undefined || issued?.username === username;
      if (matchesUser) this.#issued.delete(name);
    }
  }

  /** Deletes the tokens of a closed session. */
  endSession(session: number): void {
    for (const [name, one] of this.#issued) if (one.session === session) this.#issued.delete(name);
  }

  /** Creates a challenge for a login with a second factor. */
  challenge(username: string): Uint8Array {
    return this.#create({ service: 'mfa', username, session: 0, key: '' });
  }

  /** Whether `token` is a valid, unused challenge issued to this user since the HSM booted. */
  isChallenge(username: string, token: Uint8Array): boolean {
    const read = parseToken(token);
    if (!read || read.service !== TOKEN_SERVICES.mfa || read.username !== username) return false;
    if (!equalConstantTime(this.#mac(read.body), read.mac)) return false;
    return this.#getExpiry(read) > this.#now() && !this.#used.has(toMapKey(token));
  }

  #getExpiry({ issuedMs }: ParsedToken): number {
    return issuedMs + LIMITS.quorum_token_ttl_ms;
  }

  /** @throws KeyspanError HsmBusy when too many used challenges are stored */
  consumeChallenge(token: Uint8Array): void {
    const read = parseToken(token);
    if (!read) return;
    if (this.#used.size >= LIMITS.mfa_tokens_used_max) {
      const now = this.#now();
      for (const [name, endMs] of this.#used) if (endMs <= now) this.#used.delete(name);
    }
    if (this.#used.size >= LIMITS.mfa_tokens_used_max) throw new KeyspanError('HsmBusy');
    this.#used.set(toMapKey(token), this.#getExpiry(read));
  }
}
