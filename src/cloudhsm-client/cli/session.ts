import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import type { CliRole, HsmSessionAction } from '../../protocol/hsm/session.js';
import type { Exact } from '../../protocol/schema.js';
import type { OperatorRequest, OperatorResult } from '../../installation/operator-client.js';
import { OperatorTransport, type Transport } from './transport.js';

/** One user's login. */
export interface Login {
  readonly username: string;
  readonly role: CliRole;
  readonly token: string;
  /** the cluster id, or undefined for the default cluster */
  readonly cluster: string | undefined;
}

/** The credentials of an HSM user. */
export interface Credentials {
  readonly username: string;
  readonly role: CliRole;
  readonly password: string;
  /** signed tokens, for a user with a second factor */
  readonly mfa?: readonly { readonly token: string; readonly signature: string }[];
}

/** Actions that need a login. */
type LoginAction = Exclude<HsmSessionAction, 'UserLogin' | 'ClusterActivate'>;
/** The request of such an action, without the login. */
type UserRequest<A extends LoginAction> = Omit<OperatorRequest<A>, 'session'>;
/** Actions that need no login. */
type PublicAction =
  | 'HsmInfo'
  | 'UserList'
  | 'QuorumList'
  | 'QuorumListValues'
  | 'MtlsListTrustAnchors'
  | 'MtlsGetEnforcement';

/** The connection to the daemon, and the logins that commands share: one per cluster. */
export class CliSession {
  /** the cluster that commands use by default */
  cluster: string | undefined;
  transport: Transport;
  /** oldest first; the newest is the default login */
  readonly #logins: Login[] = [];
  /** the id of the default cluster, fetched on first use */
  #ownId: string | undefined;

  constructor(transport: Transport = new OperatorTransport()) {
    this.transport = transport;
  }

  get login(): Login | undefined {
    return this.#logins.at(-1);
  }

  /** Finds the login for a cluster. Without a cluster, returns the newest login. */
  async loginOn(cluster: string | undefined): Promise<Login | undefined> {
    if (cluster === undefined) return this.login;
    const named = this.#logins.find((login) => login.cluster === cluster);
    const unnamed = this.#logins.find((login) => login.cluster === undefined);
    if (named || !unnamed) return named;
    this.#ownId ??= await this.transport.findDefaultCluster();
    return this.#ownId === cluster ? unnamed : undefined;
  }

  async allowsWeakHash(cluster = this.cluster): Promise<boolean> {
    return (await this.transport.allowsWeakHash?.(cluster ?? this.login?.cluster)) ?? false;
  }

  /** Runs an action that needs no login. */
  async query<A extends PublicAction>(
    action: A,
    cluster = this.cluster,
  ): Promise<OperatorResult<A>> {
    const login = await this.loginOn(cluster);
    const asked = { cluster: cluster ?? login?.cluster, session: login?.token };
    return await this.#removeIfEnded(login, () =>
      this.transport.call(action, asked as OperatorRequest<A>),
    );
  }

  /**
   * @throws KeyspanError if a user is already logged in to the cluster; ServiceError from the HSMs
   */
  async logIn(user: Credentials, cluster = this.cluster): Promise<Login> {
    if (this.#logins.some((login) => login.cluster === cluster)) {
      throw new KeyspanError('KeyspanUsage', 'A user is already logged in. Log out first');
    }
    const login = await this.open(user, cluster);
    this.#logins.push(login);
    return login;
  }

  /** Creates a private login that other commands do not use. */
  async open(user: Credentials, cluster: string | undefined): Promise<Login> {
    const { session: token, username, role } = await this.call('UserLogin', { cluster, ...user });
    return { username, role, token, cluster };
  }

  /** Logs out a login created by `open`. */
  async close({ token }: Login): Promise<void> {
    await this.call('UserLogout', { session: token });
  }

  /** @throws KeyspanError, ServiceError HsmNotLoggedIn when nobody is logged in */
  async logOut(cluster = this.cluster): Promise<void> {
    const login = await this.#requireLogin(cluster);
    this.#remove(login);
    await this.close(login);
  }

  /** Logs out all logins now instead of leaving them for the daemon to expire. */
  async end(): Promise<void> {
    const logins = this.#logins.splice(0);
    await Promise.allSettled(logins.map((login) => this.close(login)));
    await this.transport.close?.();
  }

  /**
   * Runs an action as the logged-in user.
   * @param cluster the cluster named by the command, if any; a user must be logged in to it
   * @throws KeyspanError, ServiceError HsmNotLoggedIn without a login
   */
  async act<A extends LoginAction, P extends UserRequest<A>>(
    action: A,
    params: Exact<P, UserRequest<A>>,
    cluster = this.cluster,
  ): Promise<OperatorResult<A>> {
    const login = await this.#requireLogin(cluster);
    const request: unknown = { session: login.token, ...params };
    return await this.#removeIfEnded(login, () =>
      this.transport.call(action, request as OperatorRequest<A>),
    );
  }

  async #requireLogin(cluster: string | undefined): Promise<Login> {
    const login = await this.loginOn(cluster);
    if (login) return login;
    if (!this.login) throw new KeyspanError('HsmNotLoggedIn');
    throw new KeyspanError('KeyspanUsage', `You are not logged in to the cluster ${cluster}`);
  }

  /**
   * Runs `work` and forgets the login if it turns out to have expired, so that later commands do
   * not use it.
   */
  async #removeIfEnded<T>(login: Login | undefined, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const isOver = error instanceof ServiceError && error.code === 'HsmNotLoggedIn';
      if (isOver && login) this.#remove(login);
      throw error;
    }
  }

  #remove(login: Login): void {
    const at = this.#logins.indexOf(login);
    if (at >= 0) this.#logins.splice(at, 1);
  }

  call<A extends HsmSessionAction, P extends OperatorRequest<A>>(
    action: A,
    params: Exact<P, OperatorRequest<A>>,
  ): Promise<OperatorResult<A>> {
    return this.transport.call(action, params);
  }
}
