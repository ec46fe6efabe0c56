import type { CommitPart } from '../../../core/commit.js';
import { within, type Deadline } from '../../../core/deadline.js';
import { isHsmKeyId, type HsmKeyId } from '../../../core/ids.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import type { RsaSpec } from '../../../core/vault.js';
import { bytes, id, number, object, oneOf, type Infer } from '../../../protocol/schema.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Store } from '../../../store/store.js';
import { decodeValue, encodeValue } from '../../../store/value.js';

const VERSION = 1;
const wrappingKey = object({
  v: oneOf(VERSION),
  hsmKey: id<HsmKeyId>(isHsmKeyId),
  /** SubjectPublicKeyInfo, DER */
  publicKey: bytes({ min: 64, max: 1_024 }),
  /** when its last import token expires, in seconds of simulated time */
  endsAt: number,
});

/** An RSA key pair in the HSMs, with which users encrypt the material that they import. */
export type WrappingKey = Omit<Infer<typeof wrappingKey>, 'v'>;

/** Where a wrapping key is stored. */
export interface WrappingKeyLocation {
  readonly vault: string;
  readonly spec: RsaSpec;
}

const toStorePath = ({ vault, spec }: WrappingKeyLocation): string =>
  KEYSPACE.kmsWrappingKey(vault, spec);

/**
 * The newest wrapping key for each vault and spec. They are read directly from the store, because
 * few requests need them.
 */
export class WrappingKeyRecords {
  readonly #store: Store;
  readonly #queue = new KeyedQueue();

  constructor(store: Store) {
    this.#store = store;
  }

  /** @returns the key and the revision of its record, which is `null` if there is no key */
  async find(
    place: WrappingKeyLocation,
  ): Promise<{ readonly key: WrappingKey | undefined; readonly modRevision: number | null }> {
    const entry = await this.#store.get(toStorePath(place));
    if (!entry) return { key: undefined, modRevision: null };
    return { key: decodeValue(entry.value, wrappingKey), modRevision: entry.modRevision };
  }

  /** The part of a commit that replaces a key, or removes it. */
  part(place: WrappingKeyLocation, modRevision: number | null, key?: WrappingKey): CommitPart {
    const path = toStorePath(place);
    return {
      compares: [{ key: path, modRevision }],
      writes: [
        key
          ? { op: 'put', key: path, value: encodeValue(VERSION, key) }
          : { op: 'delete', key: path },
      ],
    };
  }

  /**
   * Runs work for the same vault and spec one at a time, so that concurrent requests create only
   * one key.
   */
  async runExclusive<T>(
    place: WrappingKeyLocation,
    deadline: Deadline,
    work: () => Promise<T>,
  ): Promise<T> {
    return await within(
      this.#queue.run(toStorePath(place), work),
      deadline,
      'waiting for the wrapping key',
    );
  }
}
