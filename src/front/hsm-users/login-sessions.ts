import { randomBytes } from 'node:crypto';
import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import type { SignedToken } from '../../protocol/hsm/session.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { ClientChain } from '../../cluster/trust/client-chain.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';

type LoginCluster = Pick<
  RunningCluster,
  'id' | 'record' | 'login' | 'logout' | 'keys' | 'keyCreator' | 'mtls'
>;

/** The owner of a login session. */
export interface LoginOwner {
  readonly name: string;
  /** all logins in one group count towards the same limit */
  readonly quotaGroup: string;
  readonly logins_max: number;
  /** the certificates of its connection, if it has any */
  readonly chain?: ClientChain | undefined;
}

interface Login {
  readonly cluster: LoginCluster;
  readonly session: ClusterSession;
  readonly idle: NodeJS.Timeout;
  /** undefined until the login is returned to its owner */
  owner: LoginOwner | undefined;
}

const TOKEN_BYTES = 24;

/**
 * The logins of HSM users, which outlive requests and connections. Each is identified by a secret
 * token and expires when idle.
 */
export class LoginSessions {
  readonly #idleMs: number;
  readonly #logins = new Map<string, Login>();
  /** the number of pending logins in each quota group */
  readonly #pending = new Map<string, number>();

  constructor(idleMs: number = LIMITS.cli_session_idle_ms) {
    this.#idleMs = idleMs;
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
    cluster: LoginCluster,
    user: {
      readonly username: string;
      readonly password: string;
      readonly mfa?: readonly SignedToken[] | undefined;
    },
  ): Promise<string> {
    const session = await cluster.login(user.username, user.password, user.mfa);
    const token = randomBytes(TOKEN_BYTES).toString('base64url');
    const idle = setTimeout(() => this.#end(token), this.#idleMs).unref();
    this.#logins.set(token, { cluster, session, idle, owner: undefined });
    return token;
  }

  /** The HSM user of a login, as `cluster/user`. */
  getUser(token: string): string | undefined {
    const login = this.#logins.get(token);
    return login && `${login.cluster.id}/${login.session.username}`;
  }

  /**
   * Returns a login and restarts its idle timeout.
   * @throws KeyspanError HsmNotLoggedIn if the login has ended
   */
  use(token: string): { readonly cluster: LoginCluster; readonly session: ClusterSession } {
    const login = this.#logins.get(token);
    if (!login) throw new KeyspanError('HsmNotLoggedIn');
    login.idle.refresh();
    return login;
  }

  /** @throws KeyspanError HsmNotLoggedIn if the login has already ended */
  close(token: string): void {
    if (!this.#end(token)) throw new KeyspanError('HsmNotLoggedIn');
  }

  /** Counts the logins in a quota group, including pending ones. */
  #count(group: string): number {
    let count = this.#pending.get(group) ?? 0;
    for (const { owner } of this.#logins.values()) if (owner?.quotaGroup === group) count += 1;
    return count;
  }

  #end(token: string): boolean {
    const login = this.#logins.get(token);
    if (!login) return false;
    this.#logins.delete(token);
    clearTimeout(login.idle);
    login.cluster.logout(login.session);
    return true;
  }
}
