import type { CommitPart, Compare, Write } from '../../core/commit.js';
import type { Entry, WatchEvent } from '../store.js';
import type { Comparison, EtcdEvent, KeyRange, KeyValue, Operation } from './protocol.js';

/** A commit in etcd's terms. */
export interface Transaction {
  readonly compares: readonly Comparison[];
  readonly writes: readonly Operation[];
  readonly fence?: Extract<Comparison, { target: 'MOD' }> | undefined;
}

/** All installations are under this prefix. */
export const ROOT = '/keyspan/';

/** All keys that begin with `prefix`. UTF-8 never contains the byte 0xff. */
export function prefixRange(prefix: Buffer): Required<KeyRange> {
  const rangeEnd = Buffer.from(prefix);
  rangeEnd[rangeEnd.length - 1] = (rangeEnd.at(-1) ?? 0) + 1;
  return { key: prefix, rangeEnd };
}

/** The smallest key that is greater than `key`. */
export const successor = (key: Buffer): Buffer => Buffer.concat([key, Buffer.of(0)]);

/** The keys of one installation in etcd (src/store/DESIGN.md, "etcd"). */
export class Layout {
  readonly #root: string;
  readonly #records: Buffer;

  constructor(name: string) {
    this.#root = `${ROOT}${name}/`;
    this.#records = this.record('');
  }

  get all(): Required<KeyRange> {
    return prefixRange(this.#key(''));
  }

  get identity(): Buffer {
    return this.#key('identity');
  }

  get progress(): Buffer {
    return this.#key('progress');
  }

  marker(name: string): Buffer {
    return this.#key(`markers/${name}`);
  }

  session(id: string): Buffer {
    return this.#key(`sessions/${id}`);
  }

  /** The inverse of `session`. */
  findSession(key: Buffer): string | undefined {
    const [text, prefix] = [key.toString('utf8'), `${this.#root}sessions/`];
    return text.startsWith(prefix) ? text.slice(prefix.length) : undefined;
  }

  record(key: string): Buffer {
    return this.#key(`records/${key}`);
  }

  isRecord(key: Buffer): boolean {
    return this.#records.equals(key.subarray(0, this.#records.length));
  }

  /** The inverse of `record`. */
  toStoreKey(key: Buffer): string {
    return key.toString('utf8', this.#records.length);
  }

  /** @param offset what is added to etcd's revisions */
  toEntry(kv: KeyValue, offset: number): Entry {
    return {
      key: this.toStoreKey(kv.key),
      // a copy, because a view would keep the whole answer in memory
      value: new Uint8Array(kv.value),
      createRevision: Number(kv.createRevision) + offset,
      modRevision: Number(kv.modRevision) + offset,
      ...(kv.lease === '0' ? {} : { lease: kv.lease }),
    };
  }

  toEvent({ type, kv }: EtcdEvent, offset: number): WatchEvent {
    if (type === 'DELETE') return { type: 'delete', key: this.toStoreKey(kv.key) };
    const entry = this.toEntry(kv, offset);
    return { type: 'put', key: entry.key, entry };
  }

  toTransaction({ compares, writes, fence }: CommitPart, offset: number): Transaction {
    const compare = ({ key, modRevision }: Compare): NonNullable<Transaction['fence']> => ({
      key: this.record(key),
      target: 'MOD',
      // no entry has a revision from before the store, and 0 would mean that it is absent
      modRevision: modRevision === null ? 0 : Math.max(1, modRevision - offset),
    });
    return {
      compares: compares.map(compare),
      writes: writes.map((write) => this.#toOperation(write)),
      fence: fence && compare(fence),
    };
  }

  #toOperation(write: Write): Operation {
    const key = this.record(write.key);
    if (write.op === 'delete') return { deleteRange: { key } };
    // a copy, because callers may reuse their buffers
    return { put: { key, value: Buffer.from(write.value), lease: write.lease ?? '0' } };
  }

  #key(path: string): Buffer {
    return Buffer.from(this.#root + path, 'utf8');
  }
}
