import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile, type Presence } from '../../core/files/held-file.js';
import { DATABASE_FILE, DATABASE_START_BYTES, WAL_FILE } from '../../core/home-paths.js';

/** The header of a write-ahead log has a random salt. */
const WAL_SAMPLE_BYTES = 32;

/** An open file, with its size and first bytes as the store last left them. */
class WatchedFile {
  readonly #path: string;
  readonly #held: HeldFile | undefined;
  readonly #sampleBytes: number;
  #sample: ReturnType<HeldFile['readStart']> | undefined;
  #hasChanged = false;

  constructor(path: string, sampleBytes: number) {
    this.#path = path;
    this.#held = HeldFile.open(path);
    this.#sampleBytes = sampleBytes;
    this.remember();
  }

  get presence(): Presence {
    return this.#held?.compare(this.#path) ?? 'unknown';
  }

  remember(): void {
    this.#sample = this.read();
  }

  /** Stops comparing until the next `remember`. */
  forget(): void {
    this.#sample = undefined;
  }

  get hasChanged(): boolean {
    const before = this.#sample;
    const now = before && !this.#hasChanged ? this.read() : undefined;
    if (before && now) {
      this.#hasChanged = now.size !== before.size || !now.start.equals(before.start);
    }
    return this.#hasChanged;
  }

  read(): ReturnType<HeldFile['readStart']> | undefined {
    return tryOr(() => this.#held?.readStart(this.#sampleBytes), undefined);
  }
}

/**
 * Notices when another program writes over a store's files, as `cp` does, or removes its log. An
 * overwritten file keeps its inode, so only its content shows it.
 */
export class OverwriteWatch {
  readonly #database: WatchedFile;
  readonly #wal: WatchedFile;
  /** undefined if a full disk has kept it out of the file */
  readonly mark: string | undefined;
  #hasLostMark = false;
  #writes = 0;
  #hasEnded = false;

  /**
   * @param directory that of a store which is open and idle
   * @param mark a text that only this opening has written into the database
   */
  constructor(directory: string, mark: string) {
    this.#database = new WatchedFile(join(directory, DATABASE_FILE), DATABASE_START_BYTES);
    this.#wal = new WatchedFile(join(directory, WAL_FILE), WAL_SAMPLE_BYTES);
    this.mark = this.#database.read()?.start.includes(mark) ? mark : undefined;
  }

  /** Whether the database is now a copy from another opening. This holds during writes too. */
  get hasLostMark(): boolean {
    const { mark } = this;
    if (mark === undefined || this.#hasEnded) return this.#hasLostMark;
    const isMissing = (): boolean => this.#database.read()?.start.includes(mark) === false;
    // a read may overlap the store's own write of that page
    return (this.#hasLostMark ||= isMissing() && isMissing());
  }

  /** A copy from this opening has the mark, so the files are also compared between writes. */
  get isOverwritten(): boolean {
    return this.hasLostMark || this.#database.hasChanged || this.#wal.hasChanged;
  }

  get walPresence(): Presence {
    return this.#hasEnded ? 'unknown' : this.#wal.presence;
  }

  /** Whether the store's own database is still at its path, whatever has happened to the log. */
  get isDatabaseIntact(): boolean {
    return this.#database.presence === 'same' && !this.isOverwritten;
  }

  /** Whether the store's own write-ahead log now lies beside another database. */
  get isWalStale(): boolean {
    if (this.walPresence !== 'same' || this.#wal.hasChanged) return false;
    const { presence } = this.#database;
    return presence === 'other' || presence === 'missing' || this.isOverwritten;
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

  /** Call this before SQLite closes its files, which changes them. */
  end(): void {
    this.#hasEnded = true;
    this.beginWrite();
  }
}
