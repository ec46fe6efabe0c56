import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Call } from '../../core/call.js';
import { within } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { UseCount } from '../../core/tasks/use-count.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { KnownObject } from '../../cluster/objects/known-object.js';
import { TenantKeys } from './tenant-keys.js';

export interface KeyUserOptions {
  readonly cluster: Pick<ServedCluster, 'loginAgain' | 'logout' | 'objects' | 'users' | 'mtls'>;
  /** in lower case */
  readonly username: string;
  /** returns the current password */
  readonly password: () => Promise<string>;
}

/** The crypto-user behind one or more tenants: its long-lived login and its keys. */
export class KeyUser implements Disposable {
  /** Retiring the user logs it out after its last request. */
  readonly uses = new UseCount(() => this[Symbol.dispose]());
  readonly #options: KeyUserOptions;
  readonly #keys: TenantKeys;
  readonly #unwatch: () => void;
  #session: ClusterSession | undefined;
  #opening: Promise<ClusterSession> | undefined;
  /** not tried again until the user changes, because each attempt costs the HSMs a hash */
  #refused: { readonly password: string; readonly error: KeyspanError } | undefined;
  /** counts changes of the user, after which a refused password may be correct */
  #changes = 0;
  #isDisposed = false;

  constructor(options: KeyUserOptions) {
    this.#options = options;
    this.#keys = new TenantKeys(options.cluster, options.username);
    this.#unwatch = options.cluster.users.onChange((username) => {
      if (username !== undefined && username !== options.username) return;
      this.#changes += 1;
      this.#refused = undefined;
    });
  }

  /** Logs in and reads the keys, so that the first request need not wait. */
  async prepare(call: Call): Promise<void> {
    await this.#withSession(call, (session) => this.#keys.refresh(session, call));
  }

  /** The keys with this label or reference, the newest first. */
  async keysNamed(id: string, call: Call): Promise<readonly KnownObject[]> {
    await this.prepare(call);
    return this.#keys.named(id);
  }

  /** @throws KeyspanError if the HSMs reject the login, or KeyspanDeadlineExceeded */
  async session(call: Call): Promise<ClusterSession> {
    this.#options.cluster.mtls.require();
    const session = this.#session;
    // changing the password or deleting the user invalidates the login
    if (session?.role !== undefined) return session;
    if (session) this.#logout(session);
    this.#opening ??= this.#open().finally(() => (this.#opening = undefined));
    return await within(this.#opening, call.deadline, 'the login of the crypto-user');
  }

  async #open(): Promise<ClusterSession> {
    const { cluster, username } = this.#options;
    const password = await this.#options.password();
    if (this.#refused?.password === password) throw this.#refused.error;
    const changes = this.#changes;
    try {
      const session = await cluster.loginAgain(username, password);
      if (this.#isDisposed) cluster.logout(session);
      else this.#session = session;
      return session;
    } catch (error) {
      const isRefused = isKeyspanError(error, 'HsmCredentialsRefused');
      if (isRefused && changes === this.#changes) this.#refused = { password, error };
      throw error;
    }
  }

  /** Runs an operation with a key. */
  run<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
    key: HsmKeyId,
  ): Promise<HsmResults[Op]> {
    return this.#withSession(call, (session) => session.run(operation, fields, call, key));
  }

  /** Logs in again if the HSMs have ended the login, as after a change of the password. */
  async #withSession<T>(call: Call, work: (session: ClusterSession) => T): Promise<Awaited<T>> {
    const session = await this.session(call);
    try {
      return await work(session);
    } catch (error) {
      if (!isKeyspanError(error, 'HsmNotLoggedIn')) throw error;
      this.#logout(session);
      return await work(await this.session(call));
    }
  }

  #logout(session: ClusterSession): void {
    if (this.#session !== session) return;
    this.#session = undefined;
    this.#options.cluster.logout(session);
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    if (this.#session) this.#logout(this.#session);
    this.#unwatch();
    this.#keys[Symbol.dispose]();
  }
}
