import { KeyspanError } from '../../core/errors.js';
import { parseStoreUrl } from '../../core/text/store-url.js';
import { divideWrites } from '../conditional-commit.js';
import type { StoreLocation } from '../location.js';
import type { Entry } from '../store.js';
import { Connection } from './connection.js';
import { IdentityKey, type IdentityEntry } from './identity.js';
import { Layout, prefixRange } from './layout.js';
import type { KeyRange, Operation } from './protocol.js';
import { readRecords } from './records.js';

/** The entries of a store that belong to no session, and its revision. */
export interface StoreContents {
  readonly entries: readonly Pick<Entry, 'key' | 'value'>[];
  readonly revision: number;
}

/**
 * etcd's side of a move. While the identity carries the move's token, no other home can open the
 * store. Every write requires that identity, so each is safe to repeat and none can arrive late.
 */
export class Transfer implements Disposable {
  readonly #location: StoreLocation;
  readonly #connection: Connection;
  readonly #layout: Layout;
  readonly #identityKey: IdentityKey;
  #held: IdentityEntry | undefined;

  constructor(location: StoreLocation) {
    const url = parseStoreUrl(location.url);
    this.#location = location;
    this.#connection = new Connection(url);
    this.#layout = new Layout(url.name);
    this.#identityKey = new IdentityKey(this.#connection, url);
  }

  /**
   * Reserves the name for an incoming store, and deletes what an interrupted move left there.
   * @throws KeyspanRefused if the name is in use
   */
  async reserve(): Promise<void> {
    const { identity } = await this.#identityKey.read();
    const { id, move } = this.#location;
    const isLeftover = async (found: IdentityEntry): Promise<boolean> =>
      found.id === id && (found.move !== undefined || !(await this.#has(this.#records)));
    if (identity && !(await isLeftover(identity))) {
      const what = identity.id === id ? 'this installation, from a copy of' : 'an installation of';
      const whose = identity.id === id ? 'this home' : 'another home';
      const message =
        `${this.#identityKey.place} already holds ${what} ${whose}. ` +
        'Choose another name: etcd://HOST:PORT/NAME.';
      throw new KeyspanError('KeyspanRefused', message);
    }
    const erase = [{ deleteRange: this.#records }];
    this.#held = await this.#identityKey.replace(identity, { id, base: 0, move }, erase);
  }

  /** Writes the entries, and makes the store's revisions continue from those of the source. */
  async write({ entries, revision }: StoreContents, onBatch: () => Promise<void>): Promise<void> {
    const puts = entries.map(({ key, value }) => ({ op: 'put', key, value }) as const);
    for (const { writes } of divideWrites(puts)) {
      const batch = writes as typeof puts;
      await this.#change(
        batch.map(({ key, value }) => ({ put: { key: this.#layout.record(key), value } })),
      );
      await onBatch();
    }
    const { revision: now } = await this.#identityKey.read();
    // two more writes follow: this one, and the one that releases the store
    const elapsed = now + 2 - (this.#held?.createRevision ?? 0);
    const base = Math.max(0, revision - elapsed);
    this.#held = await this.#identityKey.replace(this.#held, { ...this.#location, base });
  }

  /**
   * Keeps daemons from opening the store.
   * @throws KeyspanRefused while a daemon uses it, KeyspanConfig if etcd does not hold it
   */
  async hold(): Promise<void> {
    const { identity } = await this.#identityKey.open(this.#location);
    if (await this.#has(prefixRange(this.#layout.session('')))) {
      const message =
        `A daemon is using ${this.#identityKey.place}. Stop it first. If it was killed, try ` +
        'again in a few seconds.';
      throw new KeyspanError('KeyspanRefused', message);
    }
    const { move } = this.#location;
    this.#held = await this.#identityKey.replace(identity, { ...identity, move });
  }

  async read(): Promise<StoreContents> {
    const { base = 0, createRevision = 0, modRevision: revision = 0 } = this.#held ?? {};
    const kvs = await readRecords(this.#connection, this.#layout, revision);
    const entries = kvs.flatMap((kv) => (kv.lease === '0' ? this.#layout.toEntry(kv, 0) : []));
    // nobody opened the store in the meantime
    await this.#change([]);
    return { entries, revision: revision + base - createRevision };
  }

  /** Lets daemons open the store. */
  async release(): Promise<void> {
    await this.#identityKey.open(this.#location);
  }

  async erase(): Promise<void> {
    const compare = [this.#identityKey.unchanged(this.#held)];
    await this.#connection.call('Txn', { compare, success: [{ deleteRange: this.#layout.all }] });
  }

  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
  }

  get #records(): Required<KeyRange> {
    return prefixRange(this.#layout.record(''));
  }

  async #has(keys: KeyRange): Promise<boolean> {
    const { kvs } = await this.#connection.call('Range', { ...keys, limit: 1, keysOnly: true });
    return kvs.length > 0;
  }

  async #change(success: readonly Operation[]): Promise<void> {
    const compare = [this.#identityKey.unchanged(this.#held)];
    if ((await this.#connection.call('Txn', { compare, success })).succeeded) return;
    const message = `Another Keyspan has changed ${this.#identityKey.place} during the move.`;
    throw new KeyspanError('StoreConflict', message);
  }
}
