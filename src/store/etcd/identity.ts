import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { describeStoreUrl, type StoreUrl } from '../../core/text/store-url.js';
import type { Connection } from './connection.js';
import { Layout } from './layout.js';
import type { Comparison, Operation } from './protocol.js';

const VERSION = 1;

/** Says which store the records under a name belong to. It is JSON, so that etcdctl can show it. */
export interface StoreIdentity {
  readonly id: string;
  /** the store's revision when this key was created; a moved store continues its revisions */
  readonly base: number;
  /** the token of a move that is under way; until it ends, only its home may use the records */
  readonly move?: string;
}

export interface IdentityEntry extends StoreIdentity {
  /** these two are etcd's own revisions */
  readonly createRevision: number;
  readonly modRevision: number;
}

function decode(value: Buffer, place: string): StoreIdentity {
  const json = tryOr(() => JSON.parse(value.toString('utf8')) as Record<string, unknown>, {});
  const { v, id, base, move } = { ...json };
  if (typeof v === 'number' && v > VERSION) {
    const message = `${place} was written by a newer Keyspan. Use that version.`;
    throw new KeyspanError('StoreVersion', message);
  }
  if (v === VERSION && typeof id === 'string' && typeof base === 'number') {
    return { id, base, ...(typeof move === 'string' && { move }) };
  }
  throw new KeyspanError(
    'StoreCorrupt',
    `The identity of the installation in ${place} is damaged.`,
  );
}

/** The identity key of one name in etcd. */
export class IdentityKey {
  readonly #connection: Connection;
  readonly #key: Buffer;
  /** the URL, for messages */
  readonly place: string;

  constructor(connection: Connection, url: StoreUrl) {
    this.#connection = connection;
    this.#key = new Layout(url.name).identity;
    this.place = describeStoreUrl(url);
  }

  /** @returns the identity, if there is one, and etcd's current revision */
  async read(): Promise<{ identity: IdentityEntry | undefined; revision: number }> {
    const { kvs, header } = await this.#connection.call('Range', { key: this.#key });
    const identity = kvs[0] && {
      ...decode(kvs[0].value, this.place),
      createRevision: Number(kvs[0].createRevision),
      modRevision: Number(kvs[0].modRevision),
    };
    return { identity, revision: Number(header.revision) };
  }

  unchanged(from: IdentityEntry | undefined): Comparison {
    return { key: this.#key, target: 'MOD', modRevision: from?.modRevision ?? 0 };
  }

  /**
   * Replaces the identity, together with `others`. The result is read back, because an attempt
   * whose answer was lost may have made the change.
   * @throws StoreConflict if somebody else changed it first
   */
  async replace(
    from: IdentityEntry | undefined,
    { id, base, move }: Omit<StoreIdentity, 'move'> & { readonly move?: string | undefined },
    others: readonly Operation[] = [],
  ): Promise<IdentityEntry> {
    const value = Buffer.from(JSON.stringify({ v: VERSION, id, base, move }));
    const success = [{ put: { key: this.#key, value } }, ...others];
    await this.#connection.call('Txn', { compare: [this.unchanged(from)], success });
    const { identity } = await this.read();
    if (identity?.id === id && identity.base === base && identity.move === move) return identity;
    throw new KeyspanError('StoreConflict', `Another Keyspan has just changed ${this.place}.`);
  }

  /**
   * Checks that the name holds the wanted store, or creates it.
   * @throws KeyspanConfig
   */
  async open(wanted: {
    readonly id: string;
    readonly create?: boolean;
    readonly move?: string;
  }): Promise<{ identity: IdentityEntry; revision: number }> {
    const { identity: found, revision } = await this.read();
    if (!found && wanted.create) {
      const identity = await this.replace(undefined, { id: wanted.id, base: 0 });
      return { identity, revision: identity.modRevision };
    }
    const identity = this.require(found, wanted.id);
    if (identity.move === undefined) return { identity, revision };
    if (identity.move !== wanted.move) {
      const message = `The installation in ${this.place} is being moved, or was moved away.`;
      throw new KeyspanError('KeyspanConfig', message);
    }
    const released = await this.replace(identity, { ...identity, move: undefined });
    return { identity: released, revision: released.modRevision };
  }

  /** @throws KeyspanConfig unless `found` is the store with this id */
  require(found: IdentityEntry | undefined, id: string): IdentityEntry {
    if (found?.id === id) return found;
    const message = found
      ? `${this.place} holds another installation. Join it with an invitation (--join), or ` +
        'choose another name: etcd://HOST:PORT/NAME.'
      : `${this.place} does not hold this installation. Check the URL, or restore etcd from a ` +
        'snapshot.';
    throw new KeyspanError('KeyspanConfig', message);
  }
}
