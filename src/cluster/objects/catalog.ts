import type { Call } from '../../core/call.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKA } from '../../core/pkcs11.js';
import { SharedRead } from '../../core/tasks/shared-read.js';
import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import { hasFlag } from '../../protocol/hsm/objects.js';
import type { P11Value } from '../../protocol/p11/attributes.js';
import { getAttribute } from './attribute-values.js';
import { KnownObject } from './known-object.js';

/** Reads from the HSMs the objects that one user can see: those with these ids, or else all. */
export type ObjectSource = (
  ids: readonly HsmKeyId[] | undefined,
  call: Call,
) => Promise<readonly KeyInfo[]>;

/** Attributes that applications search by. */
const INDEXED = [CKA.LABEL, CKA.ID] as const;
type AttributeIndex = Map<string, Set<KnownObject>>;

const toIndexKey = (value: Uint8Array): string =>
  Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1');

/**
 * A cache of the token objects that one HSM user can see, or that are public. The key ledger
 * reports changes, and changed objects are read again before the next use of the cache. It has no
 * secret values, and each HSM authorizes each use of a key itself.
 */
export class Catalog {
  readonly #objects = new Map<HsmKeyId, KnownObject>();
  readonly #references = new Map<string, KnownObject>();
  readonly #indexes = new Map<number, AttributeIndex>(INDEXED.map((type) => [type, new Map()]));
  /** objects to reread before the next search */
  #changed = new Set<HsmKeyId>();
  #isLoaded = false;
  readonly #read = new SharedRead<void>();

  /** Marks objects as changed. */
  changed(ids: Iterable<HsmKeyId>): void {
    if (!this.#isLoaded && !this.#read.isRunning) return;
    for (const id of ids) this.#changed.add(id);
  }

  /**
   * Updates the cache with every change that was reported before this call.
   * @returns undefined if it is up to date
   */
  refresh(source: ObjectSource, call: Call): Promise<void> | undefined {
    if (this.#isLoaded && this.#changed.size === 0 && !this.#read.isRunning) return undefined;
    return this.#read.run(() => this.#refresh(source, call));
  }

  get(id: HsmKeyId): KnownObject | undefined {
    return this.#objects.get(id);
  }

  withReference(reference: string): KnownObject | undefined {
    return this.#references.get(reference);
  }

  get size(): number {
    return this.#objects.size;
  }

  /** Returns a superset of the objects that have these attribute values. */
  candidates(values: ReadonlyMap<number, P11Value>): Iterable<KnownObject> {
    for (const [type, index] of this.#indexes) {
      const value = values.get(type);
      if (value instanceof Uint8Array) return index.get(toIndexKey(value)) ?? [];
    }
    return this.#objects.values();
  }

  async #refresh(source: ObjectSource, call: Call): Promise<void> {
    if (!this.#isLoaded) await this.#load(source, call);
    const ids = [...this.#changed];
    this.#changed = new Set();
    try {
      if (ids.length > 0) this.#replace(ids, await source(ids, call));
    } catch (error) {
      for (const id of ids) this.#changed.add(id);
      throw error;
    }
  }

  async #load(source: ObjectSource, call: Call): Promise<void> {
    for (const info of await source(undefined, call)) this.#put(info);
    this.#isLoaded = true;
  }

  /** Caches the objects that were found, and forgets the others that were asked for. */
  #replace(asked: readonly HsmKeyId[], objects: readonly KeyInfo[]): void {
    const found = new Set(objects.map(({ id }) => id));
    for (const info of objects) this.#put(info);
    for (const id of asked) if (!found.has(id)) this.#drop(id);
  }

  /** Caches an object, unless it is a session object, which belongs to one connection. */
  #put(info: KeyInfo): void {
    if (!hasFlag(info.object.flags, 'token')) return;
    const known = this.#objects.get(info.id);
    if (known?.info.revision === info.revision) return;
    if (known) this.#drop(info.id);
    const object = new KnownObject(info);
    this.#objects.set(info.id, object);
    this.#references.set(info.object.reference, object);
    for (const [type, index] of this.#indexes) {
      const value = getAttribute(object, type);
      if (!(value instanceof Uint8Array)) continue;
      const word = toIndexKey(value);
      const same = index.get(word);
      if (same) same.add(object);
      else index.set(word, new Set([object]));
    }
  }

  #drop(id: HsmKeyId): void {
    const object = this.#objects.get(id);
    if (!object) return;
    this.#objects.delete(id);
    const { reference } = object.info.object;
    if (this.#references.get(reference) === object) this.#references.delete(reference);
    for (const [type, index] of this.#indexes) {
      const value = getAttribute(object, type);
      if (!(value instanceof Uint8Array)) continue;
      const word = toIndexKey(value);
      index.get(word)?.delete(object);
      if (index.get(word)?.size === 0) index.delete(word);
    }
  }
}

interface SharedCatalog {
  readonly catalog: Catalog;
  users: number;
  idle: NodeJS.Timeout | undefined;
}

/** The catalogs, each shared by all connections of one user. */
export class Catalogs {
  readonly #shared = new Map<string, SharedCatalog>();

  changed(cluster: string, id: HsmKeyId): void {
    for (const [name, { catalog }] of this.#shared) {
      if (name.startsWith(`${cluster}/`)) catalog.changed([id]);
    }
  }

  /** @param user undefined for public objects only */
  open(cluster: string, user: string | undefined): Catalog {
    const name = `${cluster}/${user ?? ''}`;
    const known = this.#shared.get(name);
    if (known) {
      clearTimeout(known.idle);
      known.users += 1;
      return known.catalog;
    }
    const catalog = new Catalog();
    this.#shared.set(name, { catalog, users: 1, idle: undefined });
    return catalog;
  }

  close(cluster: string, user: string | undefined): void {
    const name = `${cluster}/${user ?? ''}`;
    const shared = this.#shared.get(name);
    if (!shared) return;
    shared.users -= 1;
    if (shared.users > 0) return;
    clearTimeout(shared.idle);
    shared.idle = setTimeout(() => this.#shared.delete(name), LIMITS.p11_catalog_idle_ms).unref();
  }
}
