import type { CommitPart } from '../../../core/commit.js';
import { within, type Deadline } from '../../../core/deadline.js';
import { isHsmKeyId, type HsmKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import type { RsaSpec } from '../../../core/vault.js';
import { bytes, id, number, object, oneOf, type Infer } from '../../../protocol/schema.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Store } from '../../../store/store.js';
import { decodeValue, encodeValue } from '../../../store/value.js';
import type { KeyRecord } from './records.js';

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

const TURN_VERSION = 1;
const turnRecord = object({ v: oneOf(TURN_VERSION), slot: number });

/** Names a pool of wrapping keys. */
export interface WrappingKeyLocation {
  readonly vault: string;
  readonly spec: RsaSpec;
}

/** A place for one key in a pool. */
export interface Slot {
  readonly path: string;
  readonly key: WrappingKey | undefined;
  /** `null` if there is no key */
  readonly modRevision: number | null;
}

/** Which slot was handed out last, by a pool or to a KMS key. */
export interface Turn {
  readonly path: string;
  /** without a record it is 0, the only slot of a home from before the pool */
  readonly slot: number;
  readonly modRevision: number | null;
}

/** The part of a commit that replaces a slot's key, or removes it. */
export const slotPart = ({ path, modRevision }: Slot, key?: WrappingKey): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [
    key ? { op: 'put', key: path, value: encodeValue(VERSION, key) } : { op: 'delete', key: path },
  ],
});

/** The part of a commit that records the slot that is being handed out, or removes the turn. */
export const turnPart = ({ path, modRevision }: Turn, slot?: number): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [
    slot === undefined
      ? { op: 'delete', key: path }
      : { op: 'put', key: path, value: encodeValue(TURN_VERSION, { slot }) },
  ],
});

/**
 * The pool of wrapping keys for each vault and spec. The records are read directly from the store,
 * because few requests need them.
 */
export class WrappingKeyRecords {
  readonly #store: Store;
  readonly #queue = new KeyedQueue();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Returns every slot of a pool in order, including the empty ones. */
  async listSlots({ vault, spec }: WrappingKeyLocation): Promise<Slot[]> {
    const read = async (slot: number): Promise<Slot> => {
      const path = KEYSPACE.kmsWrappingKey(vault, spec, slot);
      const entry = await this.#store.get(path);
      if (!entry) return { path, key: undefined, modRevision: null };
      return { path, key: decodeValue(entry.value, wrappingKey), modRevision: entry.modRevision };
    };
    return await Promise.all(Array.from({ length: LIMITS.kms_wrapping_keys }, (_, at) => read(at)));
  }

  findPoolTurn({ vault, spec }: WrappingKeyLocation): Promise<Turn> {
    return this.#readTurn(KEYSPACE.kmsPoolTurn(vault, spec));
  }

  findKeyTurn({ account, region, id }: KeyRecord): Promise<Turn> {
    return this.#readTurn(KEYSPACE.kmsKeyTurn(account, region, id));
  }

  async #readTurn(path: string): Promise<Turn> {
    const entry = await this.#store.get(path);
    if (!entry) return { path, slot: 0, modRevision: null };
    const { slot } = decodeValue(entry.value, turnRecord);
    return { path, slot, modRevision: entry.modRevision };
  }

  /** Runs the work for one pool one at a time, so that concurrent requests take turns. */
  async runExclusive<T>(
    { vault, spec }: WrappingKeyLocation,
    deadline: Deadline,
    work: () => Promise<T>,
  ): Promise<T> {
    const done = this.#queue.run(KEYSPACE.kmsPoolTurn(vault, spec), work);
    return await within(done, deadline, 'waiting for the wrapping key');
  }
}
