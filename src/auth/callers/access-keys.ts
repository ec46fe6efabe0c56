import { rootArn } from '../../core/arn.js';
import { assert } from '../../core/assert.js';
import { asBuffer } from '../../core/bytes.js';
import type { CommitPart, Put } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Store } from '../../store/store.js';
import {
  decodeAccessKey,
  encodeAccessKey,
  INVALID_TOKEN,
  type AccessKey,
  type StoredAccessKey,
} from './credentials.js';
import { parsePrincipal } from '../principal.js';

/** An access key as clients use it. */
export interface AccessKeyPair {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

// The customary credentials of emulators, so that copied examples work.
/** The well-known access key of a new installation. */
export const KNOWN_ACCESS_KEY: AccessKeyPair = { accessKeyId: 'test', secretAccessKey: 'test' };

/** The `createdAt` of the root's built-in or configured key. All others have a real time. */
const INITIAL_KEY_TIME = 0;

/**
 * The access keys in the store. Each is encrypted as a whole. A cache of the decrypted keys keeps
 * lookups free of I/O.
 */
export class StoredAccessKeys implements AsyncDisposable {
  readonly #store: Store;
  readonly #sealer: Sealer;
  readonly #cache: WatchCache<StoredAccessKey>;
  readonly #root: string;

  private constructor(parts: {
    store: Store;
    sealer: Sealer;
    snapshot: WatchCache<StoredAccessKey>;
    account: string;
  }) {
    this.#store = parts.store;
    this.#sealer = parts.sealer;
    this.#cache = parts.snapshot;
    this.#root = rootArn(parts.account);
  }

  /**
   * Loads the keys and watches for changes. Creates the root's access key if it is missing, and
   * replaces it if the configuration has a different one.
   */
  static async open(options: {
    store: Store;
    sealer: Sealer;
    account: string;
    configured?: AccessKeyPair | undefined;
  }): Promise<StoredAccessKeys> {
    const { store, sealer, account, configured } = options;
    const cache = await WatchCache.open(store, KEYSPACE.accessKeys, ({ key, value }) =>
      decodeAccessKey(key.slice(KEYSPACE.accessKeys.length), sealer.open(value, key)),
    );
    const keys = new StoredAccessKeys({ store, sealer, snapshot: cache, account });
    await keys.#ensureRoot(configured);
    return keys;
  }

  /**
   * Finds the active access key with this id.
   * @throws UnrecognizedClientException for a deactivated key; KeyspanError while the cache may be
   * stale, since a revoked key must not work
   */
  find(id: string): AccessKey | undefined {
    const key = this.#cache.get(KEYSPACE.accessKey(id))?.value;
    if (key?.active === false) throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
    return key;
  }

  /**
   * Finds an access key, active or not.
   * @throws the same error as `find` while the cache may be stale
   */
  stored(
    id: string,
  ): { readonly value: StoredAccessKey; readonly modRevision: number } | undefined {
    return this.#cache.get(KEYSPACE.accessKey(id));
  }

  path(id: string): string {
    return KEYSPACE.accessKey(id);
  }

  /** The write that stores an encrypted key. */
  put(key: StoredAccessKey): Put {
    const path = KEYSPACE.accessKey(key.id);
    return { op: 'put', key: path, value: this.#sealer.seal(encodeAccessKey(key), path) };
  }

  /** @see Sealer.fingerprint */
  fingerprint(id: string, secret: Uint8Array): string {
    return this.#sealer.fingerprint(secret, KEYSPACE.accessKey(id));
  }

  /** The ids of a principal's keys. It reads all keys, so a user's record is quicker. */
  listIds(arn: string): string[] {
    return this.#cache
      .entries()
      .flatMap(({ value }) => (value.principal.arn === arn ? value.id : []));
  }

  /** Whether this is the root of the installation's account, which must have a key. */
  isOwnRoot(arn: string): boolean {
    return arn === this.#root;
  }

  /** Waits until reads include a commit. */
  async reached(revision: number): Promise<void> {
    await this.#cache.waitFor(revision);
  }

  /** The account root's access key. */
  root(): AccessKeyPair {
    const [key] = this.#rootKeys();
    assert(key !== undefined, 'the root has an access key');
    return toKeyPair(key.value);
  }

  /** Whether this is the key that the installation has given its root, and no seeded one. */
  isInitial(id: string): boolean {
    const key = this.stored(id)?.value;
    return key?.principal.arn === this.#root && key.createdAt === INITIAL_KEY_TIME;
  }

  #rootKeys(): { key: string; value: AccessKey; modRevision: number }[] {
    return this.#cache.entries().filter(({ value }) => value.principal.arn === this.#root);
  }

  async #ensureRoot(configured: AccessKeyPair | undefined): Promise<void> {
    const present = this.#rootKeys();
    const [first] = present;
    if (first && (!configured || isSame(toKeyPair(first.value), configured))) return;
    const { accessKeyId: id, secretAccessKey } = configured ?? KNOWN_ACCESS_KEY;
    const key = KEYSPACE.accessKey(id);
    const secret = Buffer.from(secretAccessKey, 'utf8');
    const principal = parsePrincipal(this.#root);
    const part: CommitPart = {
      compares: [
        ...present.filter((one) => one.key !== key),
        { key, modRevision: this.#cache.get(key)?.modRevision ?? null },
      ].map(({ key: name, modRevision }) => ({ key: name, modRevision })),
      writes: [
        ...present
          .filter((one) => one.key !== key)
          .map((one) => ({ op: 'delete' as const, key: one.key })),
        this.put({ id, secret, principal, active: true, createdAt: INITIAL_KEY_TIME }),
      ],
    };
    await this.#cache.waitFor(await this.#store.commit(part));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cache[Symbol.asyncDispose]();
  }
}

const toKeyPair = ({ id, secret }: AccessKey): AccessKeyPair => ({
  accessKeyId: id,
  secretAccessKey: asBuffer(secret).toString('utf8'),
});

const isSame = (a: AccessKeyPair, b: AccessKeyPair): boolean =>
  a.accessKeyId === b.accessKeyId && a.secretAccessKey === b.secretAccessKey;
