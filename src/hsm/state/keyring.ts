import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { DataListing } from '../token/data-listing.js';
import {
  copyToSession,
  destroyObject,
  destroyStored,
  iterateKeys,
  type ListedKey,
} from '../token/objects.js';
import type { Handle, Token } from '../token/token.js';
import { workingCopy } from '../token/keys/wrapping.js';
import { DataObjectStore } from './data-object-store.js';
import { toKeyNote, type KeyNote, type KeyNotes, type Manifest } from './manifest.js';
import { getKeyKind, proveCopy } from './proofs.js';
import { decodeKeyRecord, encodeKeyRecord, type KeyRecord } from '../authority/records.js';
import type { RecordWatcher } from './reference-index.js';
import { SortedList } from '../../core/text/sorted-list.js';
import { UnlistedKeys } from './unlisted-keys.js';

/** A key object on this token. */
export interface KeyEntry {
  /**
   * the key's newest record; it is read for every authorization, so changes take effect immediately
   */
  record: KeyRecord;
  /** the token object */
  readonly handle: Handle;
  /** a copy is used only after its proof is verified; a copy that failed is kept for diagnosis */
  proof: 'due' | 'good' | 'failed';
  /** the working copy; at most LIMITS.hsm_hot_keys_max entries have one */
  hot: Handle | undefined;
  /** the entry's index among the working copies */
  place: number;
  /** whether it was used since the last search for a copy to evict */
  isUsed: boolean;
}

const NOT_CACHED = { hot: undefined, place: -1, isUsed: false } as const;

export interface KeyringOptions {
  /** describes the token's content, so that reading its objects can be deferred */
  readonly manifest?: Manifest | undefined;
  /** the token's data objects, shared with the HSM's other stores */
  readonly found?: DataListing | undefined;
  /** returns a number from 0 up to but excluding 1, like Math.random */
  readonly random?: () => number;
}

/** CKA_APPLICATION of the data objects that hold updated key records. */
const CHANGED_RECORDS = 'keyspan-record';

/**
 * When the cache is full, only one miss in this many replaces a copy that was not used recently.
 * The other misses use the token object, which costs half as much as replacing a copy. Replacing
 * gains nothing if keys are used at random, and a new set of hot keys still gets cached after a few
 * dozen uses of each (bimodal insertion; Qureshi et al., 2007).
 */
const MISSES_PER_COPY = 32;

/**
 * An in-memory index of the token's keys, because searching the token gets slower with every
 * object. Cryptographic operations use working copies, which are session objects, because SoftHSM
 * checks a token object's file on every use.
 */
export class Keyring {
  readonly #token: Token;
  /**
   * updated records by key id; a key's first record is stored in the key object, which is never
   * modified
   */
  readonly #records: DataObjectStore;
  readonly #entries = new Map<HsmKeyId, KeyEntry>();
  /** deleted keys that a snapshot still needs; they are hidden from all lookups */
  readonly #withheld = new Map<HsmKeyId, KeyEntry>();
  /** entries with a working copy, by `place` */
  readonly #hot: KeyEntry[] = [];
  #hand = -1;
  readonly #unproven: HsmKeyId[] = [];
  readonly #random: () => number;
  #sorted: SortedList<HsmKeyId> | undefined;
  #watcher: RecordWatcher | undefined;
  #changes = 0;
  /** undefined once all objects have been read */
  #unlisted: UnlistedKeys | undefined;
  #unreadable = 0;
  /** the trusted key that wraps working copies; undefined until the masking keys are loaded */
  #maskWrap: Handle | undefined;

  private constructor(token: Token, options: KeyringOptions) {
    const { manifest, found, random = Math.random } = options;
    this.#token = token;
    this.#random = random;
    const manifestRecords = manifest && (manifest.dataObjects[CHANGED_RECORDS] ?? []);
    this.#records = DataObjectStore.load(token, CHANGED_RECORDS, {
      fromManifest: manifestRecords,
      fromToken: found,
    });
    if (manifest) this.#unlisted = new UnlistedKeys(token, manifest);
    else for (const listed of iterateKeys(token)) this.#list(listed);
  }

  static load(token: Token, options: KeyringOptions = {}): Keyring {
    return new Keyring(token, options);
  }

  /** the number of objects with an unreadable record, which are kept but not used */
  get unreadable(): number {
    return this.#unreadable;
  }

  #list({ handle, recordBytes }: ListedKey): KeyRecord | undefined {
    const record = readRecord(recordBytes);
    const duplicate = record && this.#entries.get(record.id);
    if (!record) this.#unreadable += 1;
    else if (this.#withheld.has(record.id)) return record;
    else if (!duplicate) this.add(record, handle, 'due');
    // the search may return keys that were added after the start
    else if (!duplicate.handle.equals(handle))
      this.#resolveDuplicate(duplicate, { record, handle, proof: 'due', ...NOT_CACHED });
    return record;
  }

  /** Reads up to `count` objects from the token. Returns false when none are left. */
  listSome(count: number): boolean {
    for (let done = 0; done < count; done += 1) if (!this.#listNext()) return false;
    return this.#unlisted !== undefined;
  }

  #listNext(): KeyRecord | 'unreadable' | undefined {
    const listed = this.#unlisted?.next();
    if (listed) return this.#list(listed) ?? 'unreadable';
    if (this.#unlisted && this.#unlisted.size > 0) this.#sorted = undefined;
    this.#unlisted = undefined;
    return undefined;
  }

  /** Reads objects until it finds this key, which the manifest lists. */
  #listUntil(id: HsmKeyId): KeyEntry | undefined {
    while (!this.#entries.has(id) && this.#listNext());
    return this.#entries.get(id);
  }

  /**
   * A killed process may leave two copies of a key. One is destroyed only after the other has
   * passed its proof for the same key. Copies that fail their proof are kept but not used.
   */
  #resolveDuplicate(known: KeyEntry, duplicate: KeyEntry): void {
    const same = equalConstantTime(known.record.proof, duplicate.record.proof);
    if (!same || !(this.prove(known) || this.prove(duplicate))) return;
    if (known.proof === 'good') return destroyObject(this.#token, duplicate.handle);
    this.add(duplicate.record, duplicate.handle, duplicate.proof);
    destroyObject(this.#token, known.handle);
  }

  /** grows whenever a key is added, changed or removed */
  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return this.#entries.size + (this.#unlisted?.size ?? 0);
  }

  /** the number of token objects with keys and their changed records */
  get objectCount(): number {
    return this.size + this.#withheld.size + this.#records.size;
  }

  get hotSize(): number {
    return this.#hot.length;
  }

  get(id: HsmKeyId): KeyEntry | undefined {
    return this.#entries.get(id) ?? (this.#unlisted?.note(id) && this.#listUntil(id));
  }

  /** The manifest's note about a key whose object was not read yet. */
  noted(id: HsmKeyId): KeyNote | undefined {
    return this.#unlisted?.note(id);
  }

  /**
   * Returns notes about all keys, for a manifest. Undefined if a key is unreadable, failed its
   * proof, or has not been read yet.
   */
  notes(): KeyNotes | undefined {
    if (this.#unlisted || this.#withheld.size > 0) return undefined;
    // sorted, so that the next start need not sort them
    const entries = [...this.#entries].sort(([a], [b]) => (a < b ? -1 : 1));
    if (this.#unreadable > 0 || entries.some(([, { proof }]) => proof === 'failed'))
      return undefined;
    return {
      keys: new Map(entries.map(([id, { record }]) => [id, toKeyNote(record)])),
      stamp: this.newestWatermark(),
      dataObjects: { [CHANGED_RECORDS]: this.#records.entries() },
    };
  }

  add(record: KeyRecord, handle: Handle, proof: KeyEntry['proof']): KeyEntry {
    const entry: KeyEntry = { record: this.#newest(record), handle, proof, ...NOT_CACHED };
    this.#noteChange(this.#entries.get(record.id)?.record, entry.record);
    this.#entries.set(record.id, entry);
    if (!this.#unlisted?.found(record.id)) this.#sorted?.add(record.id);
    if (proof === 'due') this.#unproven.push(record.id);
    return entry;
  }

  /** Returns the key's updated record if there is a newer one, and otherwise its first record. */
  #newest(first: KeyRecord): KeyRecord {
    const body = this.#records.get(first.id);
    const changed = body && readRecord(body);
    if (!changed || changed.revision <= first.revision) return first;
    const same = changed.id === first.id && equalConstantTime(changed.proof, first.proof);
    return same ? changed : first;
  }

  /** Writes the record to the token before it takes effect. */
  updateRecord(entry: KeyEntry, record: KeyRecord): void {
    this.#records.put(record.id, encodeKeyRecord(record));
    this.#noteChange(entry.record, record);
    entry.record = record;
  }

  /**
   * Destroys the key, then its updated record. In the opposite order, a crash in between would
   * bring back the first record. Safe to repeat after a crash.
   */
  delete(id: HsmKeyId): void {
    this.withhold(id);
    const entry = this.#withheld.get(id);
    this.#withheld.delete(id);
    if (entry) destroyStored(this.#token, entry.handle);
    this.#records.delete(id);
  }

  /** Hides a key as if it were deleted. It reappears if this process restarts. */
  withhold(id: HsmKeyId): void {
    const entry = this.get(id);
    if (!entry) return;
    this.#evictCopy(entry);
    this.#entries.delete(id);
    this.#sorted?.delete(id);
    this.#noteChange(entry.record, undefined);
    this.#withheld.set(id, entry);
  }

  /**
   * Makes a hidden key visible again if it matches this record and passes its proof. Otherwise
   * destroys it.
   */
  release({ id, revision, proof }: KeyRecord): KeyEntry | undefined {
    const entry = this.#withheld.get(id);
    if (!entry) return undefined;
    const { record } = entry;
    const isSame = record.revision === revision && equalConstantTime(record.proof, proof);
    if (!isSame || !this.prove(entry)) {
      this.delete(id);
      return undefined;
    }
    this.#withheld.delete(id);
    this.#entries.set(id, entry);
    this.#sorted?.add(id);
    this.#noteChange(undefined, record);
    return entry;
  }

  #noteChange(before: KeyRecord | undefined, after: KeyRecord | undefined): void {
    this.#changes += 1;
    this.#watcher?.(before, after);
  }

  /** The highest watermark among the records. */
  newestWatermark(): number {
    let newest = this.#unlisted?.stamp ?? 0;
    for (const { record } of this.#entries.values()) newest = Math.max(newest, record.stamp ?? 0);
    return newest;
  }

  /** Visits the records of all keys, unsorted. Reads the remaining objects first. */
  records(visit: (record: KeyRecord) => void): void {
    while (this.#listNext());
    // a generator would slow down searches by half
    for (const entry of this.#entries.values()) visit(entry.record);
  }

  /** Returns all records, and reports later changes. Reads the remaining objects first. */
  watch(watcher: RecordWatcher): KeyRecord[] {
    while (this.#listNext());
    this.#watcher = watcher;
    return Array.from(this.#entries.values(), ({ record }) => record);
  }

  /** The next ids in sorted order. */
  idsAfter(after: string, limit: number): HsmKeyId[] {
    this.#sorted ??= new SortedList(
      [...this.#entries.keys(), ...(this.#unlisted?.ids() ?? [])],
      String,
    );
    return this.#sorted.after(after, limit);
  }

  /** Verifies a copy's proof, unless that was already done. Returns whether the copy is valid. */
  prove(entry: KeyEntry): boolean {
    if (entry.proof === 'due') entry.proof = this.#passesProof(entry) ? 'good' : 'failed';
    return entry.proof === 'good';
  }

  /**
   * Computes and compares the proof. A process killed while writing can leave objects that load but
   * do not work.
   */
  #passesProof({ handle, record }: KeyEntry): boolean {
    try {
      return equalConstantTime(proveCopy(this.#token, handle, record), record.proof);
    } catch (error) {
      if (isKeyspanError(error, 'HsmBusy')) throw error;
      return false;
    }
  }

  /** Verifies up to `count` copies. Returns false when none are left. */
  proveSome(count: number): boolean {
    for (let done = 0; done < count; done += 1) {
      const id = this.#unproven.pop();
      if (id === undefined) return false;
      const entry = this.#entries.get(id);
      if (entry) this.prove(entry);
    }
    return this.#unproven.length > 0;
  }

  /**
   * The object handle for cryptographic operations.
   * @throws KeyspanError HsmKeyUnproven
   */
  working(entry: KeyEntry): Handle {
    if (entry.proof !== 'good' && !this.prove(entry)) throw new KeyspanError('HsmKeyUnproven');
    entry.isUsed = true;
    return entry.hot ?? this.#cacheCopy(entry);
  }

  #cacheCopy(entry: KeyEntry): Handle {
    if (this.#hot.length >= LIMITS.hsm_hot_keys_max) {
      if (this.#random() * MISSES_PER_COPY >= 1) return entry.handle;
      this.#evictCopy(this.#leastUsed());
    }
    entry.hot = this.#copy(entry);
    entry.place = this.#hot.length;
    this.#hot.push(entry);
    return entry.hot;
  }

  #copy({ handle, record }: KeyEntry): Handle {
    const kind = getKeyKind(record);
    if (!this.#maskWrap || !kind) return copyToSession(this.#token, handle);
    return workingCopy(this.#token, this.#maskWrap, handle, kind);
  }

  /**
   * Sets the key used to create working copies, which makes the copies faster. Discards the
   * existing ones.
   */
  useMaskWrap(maskWrap: Handle): void {
    for (let last = this.#hot.at(-1); last; last = this.#hot.at(-1)) this.#evictCopy(last);
    this.#maskWrap = maskWrap;
  }

  /**
   * Finds an entry that was not used recently (second-chance algorithm). Tracking the exact order
   * would slow down every use.
   */
  #leastUsed(): KeyEntry {
    for (;;) {
      this.#hand = (this.#hand + 1) % this.#hot.length;
      const entry = this.#hot[this.#hand] as KeyEntry;
      if (!entry.isUsed) return entry;
      entry.isUsed = false;
    }
  }

  #evictCopy(entry: KeyEntry): void {
    if (entry.hot === undefined) return;
    destroyObject(this.#token, entry.hot);
    entry.hot = undefined;
    // move the last entry into the freed slot
    const last = this.#hot.pop() as KeyEntry;
    if (last === entry) return;
    last.place = entry.place;
    this.#hot[entry.place] = last;
  }
}

function readRecord(bytes: Uint8Array): KeyRecord | undefined {
  return tryOr(() => decodeKeyRecord(bytes), undefined);
}
