import { joinParts, type CommitPart } from '../../../core/commit.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import { retryOnConflict } from '../../../store/change.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { scan } from '../../../store/scan.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue } from '../../../store/value.js';
import { s3Error } from '../errors.js';
import { useBucket, type BucketRecords } from './buckets.js';
import { entryKey, listPage, type ListQuery, type Page } from './listing.js';
import { putManifest, type Manifest } from './manifest.js';
import {
  commitOnly,
  put,
  remove,
  removeAll,
  unchanged,
  type DropFiles,
  type RecordStore,
} from './record-store.js';
import {
  partSchema,
  UPLOAD_VERSION,
  uploadSchema,
  type PartRecord,
  type UploadRecord,
} from './schemas.js';
import { isOrderedId, newOrderedId } from './version-changes.js';
import type { Target } from './versions.js';

export interface Upload extends UploadRecord {
  readonly id: string;
  readonly key: string;
  /** its key in the store */
  readonly path: string;
}

export interface Part extends PartRecord {
  readonly number: number;
}

const decodeUpload = (entry: Entry, { key, suffix }: { key: string; suffix: string }): Upload => ({
  ...decodeValue(entry.value, uploadSchema),
  id: suffix,
  key,
  path: entry.key,
});

const uploadPath = ({ bucket, key }: Target, id: string): string =>
  entryKey(KEYSPACE.s3Uploads(bucket.name), key, id);

/** Multipart uploads in progress, and their parts. */
export class UploadRecords {
  readonly #store: RecordStore;
  readonly #buckets: BucketRecords;
  readonly #dropFiles: DropFiles;
  readonly #turns = new KeyedQueue();

  constructor(store: RecordStore, buckets: BucketRecords, dropFiles = commitOnly) {
    this.#store = store;
    this.#buckets = buckets;
    this.#dropFiles = dropFiles;
  }

  /** @returns the upload's id */
  async create(target: Target, record: UploadRecord): Promise<string> {
    const id = newOrderedId(Date.now());
    const own = { compares: [], writes: [put(uploadPath(target, id), record, UPLOAD_VERSION)] };
    await this.#buckets.retrying(target.bucket, (bucket) =>
      this.#store.commit(joinParts(useBucket(bucket), own), record.encryption),
    );
    return id;
  }

  async find(target: Target, id: string): Promise<Upload | undefined> {
    const entry = isOrderedId(id) ? await this.#store.get(uploadPath(target, id)) : undefined;
    return entry && decodeUpload(entry, { key: target.key, suffix: id });
  }

  /** @param afterId the upload of the marker's key at which the previous page ended */
  list(bucket: string, query: ListQuery, afterId?: string): Promise<Page<Upload>> {
    const source = { base: KEYSPACE.s3Uploads(bucket), read: decodeUpload, afterSuffix: afterId };
    return listPage(this.#store, source, query);
  }

  /** The parts with higher numbers than `after`, in order. */
  async *parts({ id }: Upload, after = 0): AsyncGenerator<Part> {
    const prefix = KEYSPACE.s3Parts(id);
    for await (const { key, value } of scan(this.#store, prefix, KEYSPACE.s3Part(id, after))) {
      yield { ...decodeValue(value, partSchema), number: Number(key.slice(prefix.length)) };
    }
  }

  /**
   * @returns the file of the part that had this number
   * @throws NoSuchUpload
   */
  addPart(upload: Upload, { number, ...record }: Part): Promise<string[]> {
    const key = KEYSPACE.s3Part(upload.id, number);
    return this.#change(upload, async (entry) => {
      const replaced = await this.#store.get(key);
      // rewriting the upload fails a completion that has read the replaced part
      const touch = { op: 'put', key: entry.key, value: entry.value } as const;
      const compares = [unchanged(entry.key, entry), unchanged(key, replaced)];
      const writes = [put(key, record), ...(replaced ? [touch] : [])];
      const unused = replaced ? [decodeValue(replaced.value, partSchema).file] : [];
      await this.#dropFiles(unused, () => this.#store.commit({ compares, writes }));
      return unused;
    });
  }

  /**
   * Completes an upload. No part changes while `commit` runs.
   * @param commit reads the parts, and commits the new version together with `end(manifest)`
   * @throws NoSuchUpload
   */
  complete<T>(
    upload: Upload,
    commit: (end: (manifest: Manifest) => CommitPart) => Promise<T>,
  ): Promise<T> {
    return this.#change(upload, (entry) =>
      commit((manifest) => ({
        compares: [unchanged(entry.key, entry)],
        writes: [remove(entry.key), putManifest(upload.id, manifest)],
      })),
    );
  }

  /** @throws NoSuchUpload */
  async abort(upload: Upload): Promise<void> {
    await this.#change(upload, (entry) =>
      this.#store.commit({ compares: [unchanged(entry.key, entry)], writes: [remove(entry.key)] }),
    );
  }

  /**
   * Deletes the parts' records of an upload that has ended. There may be too many for one commit.
   * @param kept the parts that have become an object
   * @returns the files of the other parts
   */
  async removeParts(upload: Upload, kept?: Manifest): Promise<string[]> {
    const parts: Part[] = [];
    for await (const part of this.parts(upload)) parts.push(part);
    const keys = parts.map(({ number }) => KEYSPACE.s3Part(upload.id, number));
    const needed = new Set(kept?.segments.map(({ file }) => file));
    const unused = parts.map(({ file }) => file).filter((file) => !needed.has(file));
    await this.#dropFiles(unused, () => removeAll(this.#store, keys));
    return unused;
  }

  #change<T>({ id, path }: Upload, change: (entry: Entry) => Promise<T>): Promise<T> {
    const attempt = async (): Promise<T> => {
      const entry = await this.#store.get(path);
      if (!entry) throw s3Error('NoSuchUpload', { UploadId: id });
      return await change(entry);
    };
    return this.#turns.run(id, () => retryOnConflict(attempt));
  }
}
