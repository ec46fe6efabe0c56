import type { HsmKeyId } from '../../core/ids.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { isKeyClass } from '../../protocol/hsm/objects.js';
import type { DataObjectStore } from './data-object-store.js';
import {
  decodeKeyRecord,
  encodeKeyRecord,
  isKey,
  type DataObject,
  type KeyRecord,
} from '../authority/records.js';
import type { RecordWatcher } from './reference-index.js';
import { SortedList } from '../../core/text/sorted-list.js';

/** A key or object that is stored as a data object of the token. */
export interface SealedKey {
  readonly record: KeyRecord;
  /** IV, ciphertext and tag under mask-seal; empty for public keys and empty data */
  readonly blob: Uint8Array;
}

/**
 * Whether an object is stored as a data object. This applies to keys that the token cannot wrap
 * (the cluster's key, Ed25519, ML-DSA and ML-KEM keys, and generic secrets), triple DES keys,
 * public keys (whose bytes are in their record), certificates and data.
 */
export function isSealed({ kind, object }: Pick<KeyRecord, 'kind' | 'object'>): boolean {
  if (kind === 'cluster-key' || kind === 'partition-file') return true;
  if (!object) return false;
  const { class: keyClass, type, curve, parameterSet } = object;
  const isOpen = keyClass === 'public-key' || !isKeyClass(keyClass);
  const isSeed = curve === 'ed25519' || parameterSet !== undefined;
  return isOpen || isSeed || type === 'generic-secret' || type === 'des3';
}

/** An HSM's keys, certificates and data that are stored as data objects on its token. */
export class SealedKeys {
  readonly #store: DataObjectStore;
  readonly #read = new Map<HsmKeyId, SealedKey>();
  /** deleted keys that are still on the token; they are hidden from all lookups */
  readonly #withheld = new Set<HsmKeyId>();
  /** cached; reset by every change */
  #keyCount: number | undefined;
  #sorted: SortedList<HsmKeyId> | undefined;
  #watcher: RecordWatcher | undefined;
  #changes = 0;

  constructor(store: DataObjectStore) {
    this.#store = store;
  }

  /** grows whenever a key is added, changed or removed */
  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return this.#store.size;
  }

  /** the number of keys, without certificates and data */
  get keyCount(): number {
    this.#keyCount ??= [...this.keys()].filter(({ record }) => isKey(record)).length;
    return this.#keyCount;
  }

  get(id: HsmKeyId): SealedKey | undefined {
    const known = this.#read.get(id);
    if (known) return known;
    const body = this.#store.get(id);
    if (!body || this.#withheld.has(id)) return undefined;
    const [record, blob] = decodeCbor(body, 'HsmBadRecord') as [Uint8Array, Uint8Array];
    const key = { record: decodeKeyRecord(record), blob };
    this.#read.set(id, key);
    return key;
  }

  /** All objects, unsorted. */
  keys(): Iterable<SealedKey> {
    if (this.#read.size + this.#withheld.size < this.#store.size) {
      for (const { id } of this.#store.entries()) this.get(id as HsmKeyId);
    }
    return this.#read.values();
  }

  /** Returns all records, and reports later changes. */
  watch(watcher: RecordWatcher): KeyRecord[] {
    this.#watcher = watcher;
    return Array.from(this.keys(), ({ record }) => record);
  }

  /** The next ids in sorted order. */
  idsAfter(after: string, limit: number): HsmKeyId[] {
    this.#sorted ??= new SortedList(
      this.entries()
        .map(({ id }) => id as HsmKeyId)
        .filter((id) => !this.#withheld.has(id)),
      String,
    );
    return this.#sorted.after(after, limit);
  }

  put(record: KeyRecord, blob: Uint8Array): void {
    const body = encodeCbor([encodeKeyRecord(record), blob]);
    this.#change(record.id, () => {
      this.#store.put(record.id, body);
      this.#withheld.delete(record.id);
    });
  }

  /** Replaces the record of an existing key. */
  updateRecord(record: KeyRecord): void {
    const key = this.get(record.id);
    if (key) this.put(record, key.blob);
  }

  delete(id: HsmKeyId): void {
    this.#change(id, () => this.#store.delete(id));
  }

  /** Hides a key as if it were deleted. It reappears if this process restarts. */
  withhold(id: HsmKeyId): void {
    this.#change(id, () => this.#withheld.add(id));
  }

  /** Keeps the indexes in step with the store, even if the write fails halfway. */
  #change(id: HsmKeyId, write: () => void): void {
    const before = this.#watcher && this.get(id)?.record;
    try {
      write();
    } finally {
      this.#changes += 1;
      this.#read.delete(id);
      this.#keyCount = undefined;
      const isStored = this.#store.get(id) !== undefined;
      if (!isStored) this.#withheld.delete(id);
      if (isStored && !this.#withheld.has(id)) this.#sorted?.add(id);
      else this.#sorted?.delete(id);
      this.#watcher?.(before, this.get(id)?.record);
    }
  }

  /** The raw data objects, for a manifest. */
  entries(): DataObject[] {
    return this.#store.entries();
  }
}
