import type { HsmKeyId } from '../../core/ids.js';
import { iterateKeys, type ListedKey } from '../token/objects.js';
import type { Token } from '../token/token.js';
import type { KeyNote, Manifest } from './manifest.js';

/** Keys in the manifest whose objects were not read yet. */
export class UnlistedKeys {
  /** the highest watermark among all records in the manifest */
  readonly stamp: number;
  readonly #notes: Map<HsmKeyId, KeyNote>;
  readonly #objects: Iterator<ListedKey>;

  constructor(token: Token, manifest: Manifest) {
    this.stamp = manifest.stamp;
    this.#notes = new Map(manifest.keys);
    this.#objects = iterateKeys(token);
  }

  get size(): number {
    return this.#notes.size;
  }

  note(id: HsmKeyId): KeyNote | undefined {
    return this.#notes.get(id);
  }

  ids(): Iterable<HsmKeyId> {
    return this.#notes.keys();
  }

  /** The next object of the token. Undefined after the last one. */
  next(): ListedKey | undefined {
    const { done, value } = this.#objects.next();
    return done ? undefined : value;
  }

  /**
   * Removes a key that is now in the index.
   * @returns whether it was in the manifest
   */
  found(id: HsmKeyId): boolean {
    return this.#notes.delete(id);
  }
}
