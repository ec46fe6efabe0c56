import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { isInconclusive } from '../../core/errors/retryable.js';
import type { BootId, HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import { UseCount } from '../../core/tasks/use-count.js';
import type { HsmRole } from '../../protocol/hsm/frames.js';
import type { SignedToken } from '../../protocol/hsm/session.js';
import { readTokenHsmId } from '../../protocol/hsm/quorum-token.js';
import type { Channel } from '../supervision/channel.js';
import { Member, type HsmLogin } from '../records/member.js';
import { MemberLogin } from './member-login.js';
import type { UserReader } from './user-reader.js';
import { SessionKeys } from './session-keys.js';

export interface SessionLoginsOptions {
  readonly username: string;
  /** kept in memory until logout, to log in on HSMs that restart */
  readonly password: string;
  /**
   * signed challenges for a second factor. Each is valid for one login, so the session cannot use
   * HSMs that restart later
   */
  readonly mfa?: readonly SignedToken[] | undefined;
  readonly users?: Pick<UserReader, 'missedBy'> | undefined;
  /** whether an earlier login has shown that the password was once correct */
  readonly isRepeated?: boolean | undefined;
  /** whether the session is KMS's own, and not that of a client who logs in as `kmsuser` */
  readonly isKms?: boolean | undefined;
}

interface LoginDetails extends Pick<SessionLoginsOptions, 'mfa'> {
  readonly sender?: Sender | undefined;
}

/** The arguments of a login. With `mfa` (signed challenges), HSMs that start later are not used. */
export type UserLogin = [username: string, password: string, details?: LoginDetails];

/** A login on one process of an HSM. */
export interface LoginReference {
  readonly boot: BootId | undefined;
  readonly session: number;
}

/** A user's logins, one on each HSM of a cluster. `ClusterSession` runs operations on them. */
export class SessionLogins {
  readonly username: string;
  readonly isKms: boolean;
  readonly sessionKeys = new SessionKeys((hsm) => this.logins.get(hsm)?.isActive === true);
  protected readonly logins = new Map<HsmId, MemberLogin>();
  /** the same logins as an array, from which each request selects one */
  protected order: readonly MemberLogin[] = [];
  readonly #users: SessionLoginsOptions['users'];
  /** once an HSM has accepted the password, no refusal of it counts toward the lockout */
  #isRepeated: boolean;
  /** the boot of each HSM that rejected the password, which is not retried there */
  readonly #refused = new Map<HsmId, BootId | undefined>();
  /** logins that are being renewed */
  readonly #renewals = new Map<HsmId, Promise<void>>();
  /** the number of logins that are under way */
  protected attaching = 0;
  #isLoggedOut = false;
  /** the logins that `logout` has ended, and that their HSMs still have */
  readonly #endedLogins: MemberLogin[] = [];
  /** held by changes to users, which each HSM would otherwise finish or refuse by itself */
  protected readonly hsmLogins = new UseCount(() => this.#logOutOnHsms());
  #password: string;
  readonly #factors: Map<string | undefined, SignedToken>;

  constructor(options: SessionLoginsOptions) {
    this.username = options.username;
    this.#users = options.users;
    this.#isRepeated = options.isRepeated ?? false;
    this.isKms = options.isKms ?? false;
    this.#factors = new Map((options.mfa ?? []).map((one) => [readTokenHsmId(one.token), one]));
    this.#password = options.password;
  }

  protected get credentials(): { readonly username: string; readonly password: string } {
    return { username: this.username, password: this.#password };
  }

  /** the logins by HSM, for another daemon that acts on this session's behalf */
  protected get references(): Map<HsmId, LoginReference> {
    return new Map(
      this.order.map(({ id, channel, session }) => [id, { boot: channel.peer.boot, session }]),
    );
  }

  get isLoggedOut(): boolean {
    return this.#isLoggedOut;
  }

  /** Sets a new password, to be used on HSMs that start later or rejected the old one. */
  setPassword(password: string): void {
    this.#password = password;
    this.#refused.clear();
  }

  /** the user's role; undefined if not logged in */
  get role(): HsmRole | undefined {
    return this.order[0]?.role;
  }

  /** the number of active HSMs on which the user is logged in */
  get size(): number {
    return this.serving().length;
  }

  /** Whether the user is logged in on the HSM process behind this channel. */
  isOn = (channel: Channel): boolean => this.order.some((login) => login.channel === channel);

  /** Whether this HSM is known to refuse the user. It is not asked. */
  isRefusedBy({ id, channel }: Member): boolean {
    if (this.#isLoggedOut) return true;
    if (!channel) return false;
    if (this.#refused.has(id) && this.#refused.get(id) === channel.peer.boot) return true;
    return !this.isOn(channel) && this.#users?.missedBy(this.username).includes(id) === true;
  }

  /**
   * Logs in on one HSM.
   * @throws KeyspanError the HSM's refusal, for example if the user does not exist there
   */
  async attach(member: Member, channel: Channel): Promise<void> {
    const { boot } = channel.peer;
    if (this.#isLoggedOut || this.#refused.get(member.id) === boot) return;
    const { username } = this;
    // the HSM missed a change to this user
    if (this.#users?.missedBy(username).includes(member.id)) {
      throw new KeyspanError('HsmCredentialsRefused');
    }
    const mfa = this.#factors.get(member.id);
    const user = { ...this.credentials, mfa, isRepeated: this.#isRepeated, isKms: this.isKms };
    this.#factors.delete(member.id);
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    this.attaching += 1;
    try {
      this.#addLogin(member, await Member.login(channel, user, deadline));
      this.#isRepeated = true;
    } catch (error) {
      // an inconclusive login may be retried
      if (!isInconclusive(error)) this.#refused.set(member.id, boot);
      throw error;
    } finally {
      this.attaching -= 1;
    }
  }

  /** Ends the session at once, and logs out on all HSMs after its changes to users have ended. */
  logout(): void {
    this.#isLoggedOut = true;
    this.#endedLogins.push(...this.logins.values());
    this.logins.clear();
    this.order = [];
    this.hsmLogins.retire();
  }

  /** An unreachable HSM drops the login when its connection closes. */
  #logOutOnHsms(): void {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    for (const { channel, session } of this.#endedLogins.splice(0)) {
      const request = { operation: 'logout', fields: {}, session, deadline } as const;
      channel.request(request).catch(() => undefined);
    }
  }

  /** Whether this is a session key whose HSM is still in service. */
  hasSessionKey(id: HsmKeyId): boolean {
    const hsm = this.sessionKeys.get(id);
    return hsm !== undefined && this.logins.get(hsm)?.isActive === true;
  }

  /** Forgets an HSM that left the cluster. */
  detach(id: HsmId): void {
    this.logins.delete(id);
    this.#refused.delete(id);
    this.order = [...this.logins.values()];
  }

  #addLogin(member: Member, hsmLogin: HsmLogin): void {
    // the session keys of the previous login on this HSM no longer exist
    for (const [id, hsm] of this.sessionKeys) if (hsm === member.id) this.sessionKeys.delete(id);
    this.logins.set(member.id, new MemberLogin(member, hsmLogin, this.username));
    if (this.#isLoggedOut) return this.logout();
    this.order = [...this.logins.values()];
  }

  protected serving(): readonly MemberLogin[] {
    return this.order.filter(({ isActive }) => isActive);
  }

  /**
   * Logs in again on an HSM that dropped the login when it received changed users.
   * @returns the new login
   */
  protected async renew(login: MemberLogin): Promise<MemberLogin | undefined> {
    const { id } = login;
    if (this.logins.get(id) === login && !this.#isLoggedOut) {
      // share one attempt among all waiting operations
      const renewal = this.#renewals.get(id) ?? this.#attachAgain(login);
      this.#renewals.set(id, renewal);
      await renewal;
      this.#renewals.delete(id);
    }
    const now = this.logins.get(id);
    return now === login ? undefined : now;
  }

  async #attachAgain({ member, channel }: MemberLogin): Promise<void> {
    await this.attach(member, channel).catch(() => undefined);
  }
}
