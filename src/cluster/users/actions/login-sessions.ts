import { randomBytes } from 'node:crypto';
import type { ClusterSession } from '../../sessions/cluster-session.js';
import { isRefusedLogin } from '../../sessions/logins.js';
import type { SignedToken } from '../../../protocol/hsm/session.js';
import type { RunningCluster } from '../../running-cluster.js';
import type { ServedCluster } from '../../served-cluster.js';
import type { ClientChain } from '../../trust/client-chain.js';
import { monotonic } from '../../../core/clock.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Sender } from '../../../core/processes/sender.js';

/** The owner of a login session. */
export interface LoginOwner {
  readonly name: string;
  /** all logins in one group count towards the same limit */
  readonly quotaGroup: string;
  readonly logins_max: number;
  /** the certificates of its connection, if it has any */
  readonly chain?: ClientChain | undefined;
}

type SharedLogin = Readonly<Record<'cluster' | 'username' | 'owner' | 'password', string>>;

/** Where the daemons of several machines find each other's logins. */
export interface SharedLogins {
  find(token: string): Omit<SharedLogin, 'password'> | undefined;
  reveal(token: string): SharedLogin | undefined;
  save(token: string, login: SharedLogin): Promise<void>;
  /** reports that the login is in use */
  touch(token: string): void;
  withdraw(token: string): Promise<void>;
  withdrawUser(cluster: string, username: string): Promise<void>;
}

interface Login<C> {
  readonly cluster: C;
  readonly session: ClusterSession;
  readonly idle: NodeJS.Timeout;
  /** undefined until the login is returned to its owner */
  owner: LoginOwner | undefined;
  /** when its use was last reported to other daemons */
  touchedAt: number;
}

const TOKEN_BYTES = 24;

/**
 * The logins of HSM users, which outlive requests and connections. Each is identified by a secret
 * token and expires when idle.
 */
export class LoginSessions<C extends ServedCluster = RunningCluster> implements Disposable {
  readonly #idleMs: number;
  readonly #logins = new Map<string, Login<C>>();
  /** the number of pending logins in each quota group */
  readonly #pending = new Map<string, number>();
  readonly #shared: SharedLogins | undefined;
  readonly #resuming = new Map<string, Promise<void>>();

  constructor(idleMs: number = LIMITS.cli_session_idle_ms, shared?: SharedLogins) {
    this.#idleMs = idleMs;
    this.#shared = shared;
  }

  get size(): number {
    return this.#logins.size;
  }

  /**
   * Runs `open`, which creates a login, and assigns the login to `owner`.
   * @throws KeyspanError HsmBusy if the login limit is reached, or any error from `open`
   */
  async admit<T extends { readonly session: string }>(
    owner: LoginOwner,
    open: () => Promise<T>,
  ): Promise<T> {
    const { quotaGroup } = owner;
    if (this.#count(quotaGroup) >= owner.logins_max) {
      throw new KeyspanError('HsmBusy', 'Too many logins');
    }
    this.#pending.set(quotaGroup, (this.#pending.get(quotaGroup) ?? 0) + 1);
    try {
      const opened = await open();
      const login = this.#logins.get(opened.session);
      if (login) login.owner = owner;
      return opened;
    } finally {
      const others = (this.#pending.get(quotaGroup) ?? 1) - 1;
      if (others > 0) this.#pending.set(quotaGroup, others);
      else this.#pending.delete(quotaGroup);
    }
  }

  /** @throws KeyspanError HsmNotLoggedIn if the login has ended or has another owner */
  check(token: string, owner: LoginOwner): void {
    if (this.#logins.get(token)?.owner?.name !== owner.name) {
      throw new KeyspanError('HsmNotLoggedIn');
    }
  }

  /**
   * Checks that a login's cluster still admits a client.
   * @param client by default the client that logged in
   * @throws KeyspanError HsmMtlsRequired
   */
  requireAdmitted(token: string, client?: Pick<LoginOwner, 'chain'>): void {
    const login = this.#logins.get(token);
    login?.cluster.mtls.require((client ?? login.owner)?.chain);
  }

  /**
   * @returns the login's token
   * @throws KeyspanError the HSMs' error if none of them accepts the user
   */
  async open(
    cluster: C,
    user: {
      readonly username: string;
      readonly password: string;
      readonly mfa?: readonly SignedToken[] | undefined;
      /** see `Logins.loginAgain` */
      readonly isRepeated?: boolean;
      readonly sender?: Sender | undefined;
    },
  ): Promise<string> {
    const session = await (user.isRepeated
      ? cluster.loginAgain(user.username, user.password)
      : cluster.login(user.username, user.password, { mfa: user.mfa, sender: user.sender }));
    const token = randomBytes(TOKEN_BYTES).toString('base64url');
    this.#add(token, { cluster, session, owner: undefined, touchedAt: monotonic() });
    return token;
  }

  #add(token: string, login: Omit<Login<C>, 'idle'>): void {
    const idle = setTimeout(() => this.release(token), this.#idleMs).unref();
    this.#logins.set(token, { ...login, idle });
  }

  /** Lets other daemons repeat a login that has been admitted. */
  async share(token: string, password: string): Promise<void> {
    const { cluster, session, owner } = this.#logins.get(token) ?? {};
    if (!cluster || !session || !owner) return;
    const { username } = session;
    await this.#shared?.save(token, { cluster: cluster.id, username, owner: owner.name, password });
    // a new password may have ended the login before its record could be withdrawn
    if (session.isLoggedOut) await this.unshare(token);
  }

  /** Makes this the only daemon that serves a login. */
  async unshare(token: string): Promise<void> {
    await this.#shared?.withdraw(token);
  }

  /**
   * Repeats a login that another daemon has made.
   * @returns undefined if there is nothing to repeat
   */
  resume(
    token: string,
    owner: LoginOwner,
    findCluster: (id: string) => C,
  ): Promise<void> | undefined {
    if (!this.#shared || this.#logins.has(token)) return undefined;
    const login = this.#shared.reveal(token);
    if (login?.owner !== owner.name) return undefined;
    const resuming =
      this.#resuming.get(token) ??
      this.#repeat(token, login, { owner, cluster: findCluster(login.cluster) }).finally(() =>
        this.#resuming.delete(token),
      );
    this.#resuming.set(token, resuming);
    return resuming;
  }

  async #repeat(
    token: string,
    { username, password }: SharedLogin,
    { cluster, owner }: Pick<Login<C>, 'cluster' | 'owner'>,
  ): Promise<void> {
    try {
      const session = await cluster.loginAgain(username, password);
      this.#add(token, { cluster, session, owner, touchedAt: -Infinity });
      if (!this.#shared?.find(token)) this.release(token);
    } catch (error) {
      if (!isRefusedLogin(error)) throw error;
      // the user's other logins are outdated too
      await this.#shared?.withdrawUser(cluster.id, username);
      throw new KeyspanError('HsmNotLoggedIn');
    }
  }

  /** The HSM user of a login, as `cluster/user`. */
  getUser(token: string): string | undefined {
    const login = this.#logins.get(token);
    if (login) return `${login.cluster.id}/${login.session.username}`;
    const shared = this.#shared?.find(token);
    return shared && `${shared.cluster}/${shared.username}`;
  }

  /**
   * Returns a login and restarts its idle timeout.
   * @throws KeyspanError HsmNotLoggedIn if the login has ended
   */
  use(token: string): { readonly cluster: C; readonly session: ClusterSession } {
    const login = this.#logins.get(token);
    if (!login) throw new KeyspanError('HsmNotLoggedIn');
    login.idle.refresh();
    if (this.#shared && monotonic() - login.touchedAt > LIMITS.login_touch_interval_ms) {
      login.touchedAt = monotonic();
      this.#shared.touch(token);
    }
    return login;
  }

  /** @throws KeyspanError HsmNotLoggedIn if the login has already ended */
  close(token: string): void {
    if (!this.release(token)) throw new KeyspanError('HsmNotLoggedIn');
  }

  /** Counts the logins in a quota group, including pending ones. */
  #count(group: string): number {
    let count = this.#pending.get(group) ?? 0;
    for (const { owner } of this.#logins.values()) if (owner?.quotaGroup === group) count += 1;
    return count;
  }

  /**
   * Logs this daemon's connections out. A shared login can be repeated afterwards.
   * @returns false if this daemon did not have the login
   */
  release(token: string): boolean {
    const login = this.#logins.get(token);
    if (!login) return false;
    this.#logins.delete(token);
    clearTimeout(login.idle);
    login.cluster.logout(login.session);
    return true;
  }

  /** Releases all logins. Their timers would keep a former leader's services in memory. */
  [Symbol.dispose](): void {
    for (const token of this.#logins.keys()) this.release(token);
  }
}
