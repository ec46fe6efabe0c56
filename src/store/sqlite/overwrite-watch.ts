import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile } from '../../core/files/held-file.js';
import { DATABASE_FILE, WAL_FILE } from '../../core/home-paths.js';

/** The first pages of a database have its header and the roots of its tables. */
const DATABASE_SAMPLE_BYTES = 65_536;
/** The header of a write-ahead log has a random salt. */
const WAL_SAMPLE_BYTES = 32;

/** An open file, with its size and first bytes as the store last left them. */
class WatchedFile {
  readonly path: string;
  readonly held: HeldFile | undefined;
  readonly #sampleBytes: number;
  #sample: ReturnType<HeldFile['readStart']> | undefined;
  #hasChanged = false;

  constructor(path: string, sampleBytes: number) {
    this.path = path;
    this.held = HeldFile.open(path);
    this.#sampleBytes = sampleBytes;
    this.remember();
  }

  remember(): void {
    this.#sample = this.#read();
  }

  /** Stops comparing until the next `remember`. */
  forget(): void {
    this.#sample = undefined;
  }

  get hasChanged(): boolean {
    const before = this.#sample;
    const now = before && !this.#hasChanged ? this.#read() : undefined;
    if (before && now)
      this.#hasChanged = now.size !== before.size || !now.start.equals(before.start);
    return this.#hasChanged;
  }

  #read(): ReturnType<HeldFile['readStart']> | undefined {
    return tryOr(() => this.held?.readStart(this.#sampleBytes), undefined);
  }
}

/**
 * Notices when another program writes over a store's files, as `cp` does. Such a file keeps its
 * inode, so its content is compared whenever the store itself is not writing.
 */
export class OverwriteWatch {
  readonly #database: WatchedFile;
  readonly #wal: WatchedFile;
  #writes = 0;

  /** @param directory that of a store which is open and idle */
  constructor(directory: string) {
    this.#database = new WatchedFile(join(directory, DATABASE_FILE), DATABASE_SAMPLE_BYTES);
    this.#wal = new WatchedFile(join(directory, WAL_FILE), WAL_SAMPLE_BYTES);
  }

  get isOverwritten(): boolean {
    return this.#database.hasChanged || this.#wal.hasChanged;
  }

  /** Whether the store's own write-ahead log now lies beside another database. */
  get isWalStale(): boolean {
    const [database, wal] = [this.#database, this.#wal];
    if (wal.held?.compare(wal.path) !== 'same' || wal.hasChanged) return false;
    const presence = database.held?.compare(database.path);
    return presence === 'other' || presence === 'missing' || database.hasChanged;
  }

  beginWrite(): void {
    this.#writes += 1;
    this.#database.forget();
    this.#wal.forget();
  }

  endWrite(): void {
    this.#writes -= 1;
    if (this.#writes > 0) return;
    this.#database.remember();
    this.#wal.remember();
  }
}
