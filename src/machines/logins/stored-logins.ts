import { createHash } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { monotonic } from '../../core/clock.js';
import type { Write } from '../../core/commit.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { bytes, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { divideWrites } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { InstallationKey, Sealer } from '../../store/sealed.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { WatchCache } from '../../store/watch-cache.js';

const VERSION = 1;
const name = text({ max: 2_048 });
const schema = object({
  v: oneOf(VERSION),
  cluster: name,
  username: name,
  /** the only principal that may use the login */
  owner: name,
  /** encrypted with the login's token, which is not stored */
  password: bytes({ max: 2_048 }),
});
type Stored = Infer<typeof schema>;
type Login = Record<Exclude<keyof Stored, 'v'>, string>;

const locate = (token: string): string =>
  KEYSPACE.machineLogin(createHash('sha256').update(token).digest('hex'));

const createSealer = (token: string): Sealer => new Sealer(new InstallationKey(Buffer.from(token)));

/**
 * The logins of HSM users, stored so that any daemon can repeat one on its own connections to the
 * HSMs. Only a daemon that is shown the login's token can read its password.
 */
export class StoredLogins
  extends EventEmitter<{ withdrawn: [token: string] }>
  implements AsyncDisposable
{
  readonly #store: Store;
  /** the tokens that this daemon has repeated, by their keys */
  readonly #tokens = new Map<string, string>();
  /** when this daemon last saw each record written, by the monotonic clock */
  readonly #written = new Map<string, number>();
  #records!: WatchCache<Stored>;

  private constructor(store: Store) {
    super();
    this.#store = store;
  }

  static async open(store: Store): Promise<StoredLogins> {
    const logins = new StoredLogins(store);
    const decode = ({ value }: Entry): Stored => decodeValue(value, schema);
    logins.#records = await WatchCache.open(store, KEYSPACE.machineLogins, decode, {
      onEntry: ({ key }) => logins.#written.set(key, monotonic()),
      onChange: (keys) => keys.forEach((key) => logins.#forgetIfGone(key)),
    });
    return logins;
  }

  #forgetIfGone(key: string): void {
    if (tryOr(() => this.#records.get(key), undefined)) return;
    const token = this.#tokens.get(key);
    this.#tokens.delete(key);
    this.#written.delete(key);
    if (token !== undefined) this.emit('withdrawn', token);
  }

  find(token: string): Omit<Login, 'password'> | undefined {
    return this.#records.get(locate(token))?.value;
  }

  /** Like `find`, with the password. From now on, `withdrawn` is emitted for this login. */
  reveal(token: string): Login | undefined {
    const key = locate(token);
    const stored = this.#records.get(key)?.value;
    if (!stored) return undefined;
    this.#tokens.set(key, token);
    const password = Buffer.from(createSealer(token).open(stored.password, key)).toString();
    return { ...stored, password };
  }

  /** Never rejects: a login that cannot be stored still works through the leader. */
  async save(token: string, { password, ...login }: Login): Promise<void> {
    if (this.#written.size >= LIMITS.stored_logins_max) return;
    const key = locate(token);
    const sealed = createSealer(token).seal(Buffer.from(password), key);
    const value = encodeValue(VERSION, { ...login, password: sealed });
    await this.#commit([{ op: 'put', key, value }]).catch(() => undefined);
  }

  /** Keeps a login from expiring, by writing its record again. */
  touch(token: string): void {
    const key = locate(token);
    const found = this.#records.get(key);
    if (!found) return;
    const compares = [{ key, modRevision: found.modRevision }];
    const writes = [{ op: 'put', key, value: encodeValue(VERSION, found.value) }] as const;
    // it is tried again long before the login expires
    this.#store.commit({ compares, writes }).catch(() => undefined);
  }

  async withdraw(token: string): Promise<void> {
    if (this.find(token)) await this.#commit([{ op: 'delete', key: locate(token) }]);
  }

  /** Withdraws all logins of a user. Its commits have begun when it returns its promise. */
  withdrawUser(cluster: string, username: string): Promise<void> {
    const isMeant = (login: Stored): boolean =>
      login.cluster === cluster && login.username === username;
    return this.#withdrawIf(({ value }) => isMeant(value));
  }

  /** Withdraws the logins that have not been touched for this long. */
  expire(idleMs: number): Promise<void> {
    const limit = monotonic() - idleMs;
    return this.#withdrawIf(({ key }) => (this.#written.get(key) ?? Infinity) <= limit);
  }

  async #withdrawIf(isMeant: (entry: { key: string; value: Stored }) => boolean): Promise<void> {
    const meant = this.#records.entries().filter(isMeant);
    await this.#commit(meant.map(({ key }) => ({ op: 'delete', key })));
  }

  async #commit(writes: readonly Write[]): Promise<void> {
    const commits = [...divideWrites(writes)].map((part) => this.#store.commit(part));
    const shown = this.#records.waitFor(Math.max(0, ...(await Promise.all(commits))));
    await within(shown, deadlineIn(LIMITS.request_timeout_ms), 'reading the stored logins');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#records[Symbol.asyncDispose]();
  }
}
