import { ReadWriteLock } from '../../../core/tasks/read-write-lock.js';
import { s3Error } from '../errors.js';
import type { RecordStore } from './record-store.js';
import type { KmsEncryption } from './schemas.js';

/** Whether the KMS key that has encrypted a data key still exists, with that version of it. */
export type HasKmsMaterial = (store: RecordStore, encryption: KmsEncryption) => Promise<boolean>;

/** Orders S3's commits and the restores of snapshots (src/aws/s3/DESIGN.md, "Records"). */
export class RestoreGate {
  /** the store through which S3 must commit */
  readonly store: RecordStore;
  readonly #lock = new ReadWriteLock();
  #hasRestored = false;

  constructor(store: RecordStore, hasMaterial: HasKmsMaterial) {
    this.store = {
      ...store,
      commit: (part, encryption) =>
        this.#lock.shared(async () => {
          if (this.#hasRestored && encryption?.type === 'SSE-KMS') {
            if (!(await hasMaterial(store, encryption))) throw s3Error('OperationAborted');
          }
          return await store.commit(part);
        }),
    };
  }

  /** Runs `restore` once S3's commits have ended, and lets further ones wait for it. */
  whileClosed<T>(restore: () => Promise<T>): Promise<T> {
    return this.#lock.exclusive(() => {
      this.#hasRestored = true;
      return restore();
    });
  }
}
