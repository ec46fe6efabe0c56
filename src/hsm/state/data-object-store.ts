import { DataListing, type ListedData } from '../token/data-listing.js';
import { createData, destroyObject, destroyReplaced, destroyStored } from '../token/objects.js';
import type { Handle, Token } from '../token/token.js';
import { packDataObject, unpackDataObject, type DataObject } from '../authority/records.js';

interface StoredItem extends DataObject {
  readonly handle: Handle;
}

/** Data objects that are already known, so that the token need not be searched. */
export interface KnownObjects {
  /** values from the manifest; with them, the token is not read until the first change */
  readonly fromManifest?: readonly DataObject[] | undefined;
  /** all data objects on the token, listed once when several stores are loaded */
  readonly fromToken?: DataListing | undefined;
}

/** The values by name. */
type Items = Map<string, DataObject>;

/**
 * Named values on the token, one data object each. Objects are never modified, because SoftHSM
 * rewrites a file many times for one change, and a crash leaves it torn. A change writes a new
 * object with a higher revision, then destroys the old one. After a crash both may exist, and the
 * newer one is used.
 */
export class DataObjectStore {
  readonly #token: Token;
  readonly #application: string;
  readonly #listing: DataListing;
  #items = new Map<string, StoredItem>();
  /** values from the manifest, used until a change requires the real objects */
  #fromManifest: Items | undefined;

  private constructor(token: Token, application: string, listing: DataListing) {
    this.#token = token;
    this.#application = application;
    this.#listing = listing;
  }

  /**
   * Loads the values and destroys superseded objects. Unreadable objects are ignored, because a
   * newer Keyspan may have written them. They are destroyed if a readable object has the same name.
   */
  static load(token: Token, application: string, source: KnownObjects = {}): DataObjectStore {
    const { fromManifest: manifestItems, fromToken = new DataListing(token) } = source;
    const store = new DataObjectStore(token, application, fromToken);
    if (manifestItems) store.#fromManifest = new Map(manifestItems.map((item) => [item.id, item]));
    else store.#read();
    return store;
  }

  #read(): void {
    const found = this.#listing.take(this.#application);
    this.#fromManifest = undefined;
    this.#items = new Map();
    const unreadable: ListedData[] = [];
    for (const listed of found) {
      const object = unpackDataObject(listed.value);
      if (object) this.#keepNewest({ ...object, handle: listed.handle });
      else unreadable.push(listed);
    }
    for (const { handle, label } of unreadable) {
      if (this.#items.has(label)) destroyObject(this.#token, handle);
    }
  }

  #keepNewest(item: StoredItem): void {
    const other = this.#items.get(item.id);
    const older = other && other.revision < item.revision ? other : item;
    if (!other || older === other) this.#items.set(item.id, item);
    if (other) destroyReplaced(this.#token, older.handle);
  }

  get(id: string): Uint8Array | undefined {
    return (this.#fromManifest ?? this.#items).get(id)?.body;
  }

  get size(): number {
    return (this.#fromManifest ?? this.#items).size;
  }

  entries(): DataObject[] {
    return [...(this.#fromManifest ?? this.#items).values()];
  }

  /** Writes a value. It survives a power failure after the token's next flush. */
  put(id: string, body: Uint8Array): void {
    if (this.#fromManifest) this.#read();
    const old = this.#items.get(id);
    const object = { id, revision: (old?.revision ?? 0) + 1, body };
    const handle = createData(this.#token, {
      application: this.#application,
      label: id,
      value: packDataObject(object),
    });
    this.#items.set(id, { ...object, handle });
    if (old) destroyReplaced(this.#token, old.handle);
  }

  delete(id: string): void {
    if (this.get(id) === undefined) return;
    if (this.#fromManifest) this.#read();
    const item = this.#items.get(id);
    if (!item) return;
    this.#items.delete(id);
    destroyStored(this.#token, item.handle);
  }
}
