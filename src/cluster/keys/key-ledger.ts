import { joinParts, type CommitPart, type Put } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isHsmKeyId, type ClusterId, type HsmKeyId } from '../../core/ids.js';
import { bytes, int, named, nullable, object, oneOf, type Infer } from '../../protocol/schema.js';
import { tryCommit } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { currentRevision } from '../../store/revision.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { IntentFiles } from './intent-files.js';

/**
 * A key moves through the states intent → live → tombstone, or intent → abandoned. Each transition
 * is one commit, which the HSMs then follow (src/cluster/DESIGN.md, "The life of a key"). A key
 * that is restored from a snapshot starts again as an intent.
 */
const VERSION = 2;
const masked = bytes({ max: LIMITS.frame_size_max_bytes });
const commonFields = {
  state: oneOf('intent', 'live', 'abandoned', 'tombstone'),
  epoch: int({ min: 0 }),
  purpose: named<string>(),
  /** the proof that a correct copy produces; null until the key is live */
  proof: nullable(bytes({ max: 64 })),
  /** the revision of the key's record: 1 at creation, incremented by each change */
  revision: int({ min: 0 }),
};
/**
 * The key's latest record, or null if it has never changed. HSMs apply `masked`, so any HSM can be
 * updated from the ledger alone. It contains no key material, and only HSMs can create it.
 */
const record = nullable(object({ digest: bytes({ max: 64 }), masked }));

const firstVersion = object({ v: oneOf(1), ...commonFields });
const presentVersion = object({ v: oneOf(VERSION), ...commonFields, record });
type Stored = Infer<typeof presentVersion>;
export type LedgerEntry = Omit<Stored, 'v'>;
export type CommittedRecord = NonNullable<LedgerEntry['record']>;

/** Reads both version 1, which has no `record` field, and version 2. */
function schema(value: unknown): Stored {
  if ((value as { v?: unknown } | null)?.v !== 1) return presentVersion(value);
  return { ...firstVersion(value), v: VERSION, record: null };
}

/** Encodes an entry for the store or a backup. */
export const encodeLedgerEntry = (entry: LedgerEntry): Uint8Array =>
  encodeValue(VERSION, { ...entry, v: VERSION });
export const decodeLedgerEntry = (value: Uint8Array): LedgerEntry => decodeValue(value, schema);
const encode = encodeLedgerEntry;
const decode = ({ value }: Entry): LedgerEntry => decodeLedgerEntry(value);

/** Builds the write for an entry that comes from another cluster in the family. */
export const putEntry = (cluster: ClusterId, id: HsmKeyId, entry: LedgerEntry): Put => ({
  op: 'put',
  key: KEYSPACE.ledgerKey(cluster, id),
  value: encode(entry),
});

/** The entry of a live key, with its store revision. */
export interface LiveEntry {
  readonly id: HsmKeyId;
  readonly entry: LedgerEntry;
  readonly modRevision: number;
}

const FIRST = { revision: 1, record: null } as const;
/** How an intent that is only a file reads. Its epoch and purpose come with its commit. */
const FILED: LedgerEntry = { state: 'intent', epoch: 0, purpose: 'new', proof: null, ...FIRST };

/** A recorded attempt to create a key. */
export interface Intent {
  readonly id: HsmKeyId;
  /** null if the intent is only a file */
  readonly modRevision: number | null;
  readonly epoch: number;
  readonly purpose: string;
}

/** Called after entries have changed. It must not throw. */
type Listener = (ids: readonly HsmKeyId[]) => void;

/** The purpose value for the material of KMS keys. */
export const KMS_PURPOSE = 'kms';
/** The purpose value for the keys of HSM users. */
export const USER_PURPOSE = 'user';
/** The purpose value for certificates and data objects, which do not count as keys. */
export const OBJECT_PURPOSE = 'object';

export class KeyLedger implements AsyncDisposable {
  readonly #store: Store;
  readonly #cluster: ClusterId;
  readonly #entries: WatchCache<LedgerEntry>;
  readonly #listeners: Set<Listener>;
  #files: IntentFiles | undefined;
  /** the intents that have a file, and no entry in the store yet */
  readonly #filed = new Set<HsmKeyId>();
  #filedChanges = 0;
  /** cached until the next change, because every HSM is compared with thousands of entries */
  #all: { changes: number; entries: ReadonlyMap<HsmKeyId, LedgerEntry> } | undefined;

  private constructor(
    store: Store,
    cluster: ClusterId,
    entries: WatchCache<LedgerEntry>,
    listeners: Set<Listener>,
  ) {
    this.#store = store;
    this.#cluster = cluster;
    this.#entries = entries;
    this.#listeners = listeners;
  }

  static async open(store: Store, cluster: ClusterId): Promise<KeyLedger> {
    const prefix = KEYSPACE.ledger(cluster);
    const listeners = new Set<Listener>();
    const onChange = (keys: readonly string[]): void => {
      const ids = keys.map((key) => key.slice(prefix.length)).filter(isHsmKeyId);
      for (const listener of listeners) listener(ids);
    };
    const entries = await WatchCache.open(store, prefix, decode, { onChange });
    return new KeyLedger(store, cluster, entries, listeners);
  }

  /** Keeps new intents in these files, and takes over those that an earlier daemon has left. */
  keepIntentsIn(files: IntentFiles): void {
    this.#files = files;
    const endIfDecided = (id: HsmKeyId): void => {
      if (this.#filed.has(id) && this.#entries.get(this.#key(id))) this.#endFiledIntent(id);
    };
    for (const id of files.list()) {
      this.#beginFiledIntent(id);
      endIfDecided(id);
    }
    this.onChange((ids) => ids.forEach(endIfDecided));
  }

  #beginFiledIntent(id: HsmKeyId): void {
    this.#filed.add(id);
    this.#filedChanges += 1;
  }

  #endFiledIntent(id: HsmKeyId): void {
    if (!this.#filed.delete(id)) return;
    this.#filedChanges += 1;
    this.#files?.remove(id);
  }

  /** @returns a function that removes the listener */
  onChange(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  get(id: HsmKeyId): LedgerEntry | undefined {
    return this.#entries.get(this.#key(id))?.value ?? this.#findFiled(id);
  }

  #findFiled(id: HsmKeyId): LedgerEntry | undefined {
    return this.#filed.has(id) ? FILED : undefined;
  }

  /** the store revision that this ledger has caught up to */
  get revision(): number {
    return this.#entries.revision;
  }

  /** grows whenever entries change */
  get changes(): number {
    return this.#entries.changes + this.#filedChanges;
  }

  /** All entries, sorted by id, and then the intents that are only files. */
  all(): ReadonlyMap<HsmKeyId, LedgerEntry> {
    const { changes } = this;
    // called only because it throws while the cache is unreliable
    this.#entries.get(KEYSPACE.ledger(this.#cluster));
    if (this.#all?.changes !== changes) this.#all = { changes, entries: this.#readAll() };
    return this.#all.entries;
  }

  #readAll(): Map<HsmKeyId, LedgerEntry> {
    const prefix = KEYSPACE.ledger(this.#cluster);
    const all = new Map<HsmKeyId, LedgerEntry>();
    for (const { key, value } of this.#entries.entries()) {
      const id = key.slice(prefix.length);
      if (isHsmKeyId(id)) all.set(id, value);
    }
    for (const id of this.#filed) if (!all.has(id)) all.set(id, FILED);
    return all;
  }

  async createIntent(id: HsmKeyId, options: { epoch: number; purpose: string }): Promise<Intent> {
    if (this.#files) {
      // a key from another cluster keeps its id
      if (this.get(id)) throw new KeyspanError('StoreConflict');
      this.#beginFiledIntent(id);
      await this.#files.add(id).catch((error: unknown) => {
        this.#endFiledIntent(id);
        throw error;
      });
      return { id, modRevision: null, ...options };
    }
    const key = this.#key(id);
    const value = encode({ ...options, state: 'intent', ...FIRST, proof: null });
    const modRevision = await this.#store.commit({
      compares: [{ key, modRevision: null }],
      writes: [{ op: 'put', key, value }],
    });
    return { id, modRevision, ...options };
  }

  /** The part of a commit that makes a key live. It fails if the attempt was abandoned. */
  live({ id, modRevision, epoch, purpose }: Intent, proof: Uint8Array): CommitPart {
    const key = this.#key(id);
    const value = encode({ state: 'live', epoch, purpose, ...FIRST, proof });
    // A filed intent has no entry, and neither has an abandoned key whose copies are destroyed. The
    // store cannot tell the two apart, so the intent must still be filed at the commit.
    const isOpen = (): boolean => modRevision !== null || this.#filed.has(id);
    return {
      compares: [{ key, modRevision, onlyIf: isOpen }],
      writes: [{ op: 'put', key, value }],
    };
  }

  /**
   * Records an attempt to restore a deleted key. It waits until this ledger shows the intent,
   * because until then the key's copies may still be destroyed.
   * @throws StoreConflict if the key is live or being created
   */
  async createRestoreIntent(
    id: HsmKeyId,
    attempt: { epoch: number; purpose: string },
  ): Promise<Intent> {
    const key = this.#key(id);
    const entry = await this.#store.get(key);
    const before = entry ? decode(entry) : this.#findFiled(id);
    if (before?.state === 'live' || before?.state === 'intent') {
      throw new KeyspanError('StoreConflict');
    }
    // keep the revision, because an offline HSM may have a copy with it
    const revision = before?.revision ?? FIRST.revision;
    const value = encode({ ...attempt, state: 'intent', revision, record: null, proof: null });
    const modRevision = await this.#store.commit({
      compares: [{ key, modRevision: entry?.modRevision ?? null }],
      writes: [{ op: 'put', key, value }],
    });
    await this.reached(modRevision);
    return { id, modRevision, ...attempt };
  }

  /** The part of a commit that makes a key live again with its earlier entry. */
  liveAgain({ id, modRevision, epoch }: Intent, earlier: LedgerEntry): CommitPart {
    const key = this.#key(id);
    return {
      compares: [{ key, modRevision }],
      writes: [{ op: 'put', key, value: encode({ ...earlier, state: 'live', epoch }) }],
    };
  }

  /** Whether the key is live or being created, so that its copies must not be destroyed. */
  isWanted(id: HsmKeyId): boolean {
    const state = this.get(id)?.state;
    return state === 'intent' || state === 'live';
  }

  /** Whether all these keys are live in the store, which may be ahead of this ledger. */
  async areLive(ids: readonly HsmKeyId[]): Promise<boolean> {
    if (ids.length > 0) await this.refresh();
    return ids.every((id) => this.get(id)?.state === 'live');
  }

  /** Waits until this ledger has caught up with the store. */
  async refresh(): Promise<void> {
    await this.#entries.waitFor(await currentRevision(this.#store));
  }

  /** Waits until this ledger has reached a store revision. */
  async reached(revision: number): Promise<void> {
    await this.#entries.waitFor(revision);
  }

  /**
   * Abandons an attempt.
   * @returns false when the key is already live
   */
  async abandon(id: HsmKeyId): Promise<boolean> {
    for (;;) {
      const key = this.#key(id);
      const entry = await this.#store.get(key);
      const value = entry ? decode(entry) : this.#findFiled(id);
      if (!value) return true;
      if (entry && value.state !== 'intent') {
        await this.reached(entry.modRevision);
        return value.state === 'abandoned';
      }
      const part: CommitPart = {
        compares: [{ key, modRevision: entry?.modRevision ?? null }],
        writes: [{ op: 'put', key, value: encode({ ...value, state: 'abandoned' }) }],
      };
      if (await this.#tryCommit(part)) return true;
    }
  }

  /** Removes an intent without deciding it. Its copies become unknown copies, which are kept. */
  async dropIntent(id: HsmKeyId): Promise<void> {
    this.#endFiledIntent(id);
    const entry = await this.#store.get(this.#key(id));
    if (!entry || decode(entry).state !== 'intent') return;
    await this.#tryCommit({
      compares: [{ key: entry.key, modRevision: entry.modRevision }],
      writes: [{ op: 'delete', key: entry.key }],
    });
  }

  /**
   * The part of a commit that deletes a key.
   * @throws VaultKeyMissing when it is not live
   */
  tombstone(id: HsmKeyId): CommitPart {
    const key = this.#key(id);
    const entry = this.#entries.get(key);
    if (!entry || entry.value.state !== 'live') throw new KeyspanError('VaultKeyMissing');
    const value = encode({ ...entry.value, state: 'tombstone' });
    return {
      compares: [{ key, modRevision: entry.modRevision }],
      writes: [{ op: 'put', key, value }],
    };
  }

  /**
   * Reads the current entry in preparation for changing the key's record.
   * @throws VaultKeyMissing if the key is not live
   */
  async liveEntry(id: HsmKeyId): Promise<LiveEntry> {
    await this.refresh();
    const found = this.#entries.get(this.#key(id));
    if (found?.value.state !== 'live') throw new KeyspanError('VaultKeyMissing');
    return { id, entry: found.value, modRevision: found.modRevision };
  }

  /**
   * Commits a new record for a live key.
   * @param done an additional part that the caller wants in the same commit
   * @returns false if the entry has changed since it was read
   */
  async updateRecord(
    from: LiveEntry,
    to: CommittedRecord & { revision: number },
    done?: CommitPart,
  ): Promise<boolean> {
    const key = this.#key(from.id);
    const { revision, digest, masked } = to;
    const value = encode({ ...from.entry, revision, record: { digest, masked } });
    const part: CommitPart = {
      compares: [{ key, modRevision: from.modRevision }],
      writes: [{ op: 'put', key, value }],
    };
    return await this.#tryCommit(done ? joinParts(part, done) : part);
  }

  /**
   * Removes a key's entry. Call it only after every member has confirmed that its copy is deleted.
   */
  async removeEntry(id: HsmKeyId): Promise<void> {
    const entry = await this.#store.get(this.#key(id));
    if (!entry) return;
    const { state } = decode(entry);
    if (state !== 'abandoned' && state !== 'tombstone') return;
    await this.#tryCommit({
      compares: [{ key: entry.key, modRevision: entry.modRevision }],
      writes: [{ op: 'delete', key: entry.key }],
    });
  }

  #tryCommit(part: CommitPart): Promise<boolean> {
    return tryCommit(this.#store.commit(part).then((revision) => this.#entries.waitFor(revision)));
  }

  #key(id: HsmKeyId): string {
    return KEYSPACE.ledgerKey(this.#cluster, id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entries[Symbol.asyncDispose]();
  }
}
