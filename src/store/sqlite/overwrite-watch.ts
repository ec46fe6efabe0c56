import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import type { Presence } from '../../core/files/held-file.js';
import { DATABASE_FILE, DATABASE_START_BYTES, WAL_FILE } from '../../core/home-paths.js';
import { findLastCommit, findMergedPart } from '../../core/store-files/commit-chain.js';
import { readDatabaseLink, readLog } from '../../core/store-files/commit-chain.js';
import { openReadable } from '../../core/store-files/readable-file.js';
import { WAL_HEADER_BYTES } from '../../core/store-files/sqlite-format.js';
import { WatchedFile } from './watched-file.js';

/** `restored` continues the store's database, and `foreign` does not. */
type OtherWal = 'restored' | 'foreign';

/**
 * Notices when another program writes over a store's files, as `cp` does, or removes its log. An
 * overwritten file keeps its inode, so only its content shows it.
 */
export class OverwriteWatch {
  readonly #database: WatchedFile;
  readonly #wal: WatchedFile;
  /** undefined if a full disk has kept it out of the file */
  readonly mark: string | undefined;
  /** undefined until the store has answered a request */
  #lastCommit: string | undefined;
  #isOverwritten = false;
  #writes = 0;
  #hasEnded = false;

  /**
   * @param directory that of a store which is open and idle
   * @param mark a text that only this opening has written into the database
   */
  constructor(directory: string, mark: string) {
    this.#database = new WatchedFile(join(directory, DATABASE_FILE), DATABASE_START_BYTES);
    this.#wal = new WatchedFile(join(directory, WAL_FILE), WAL_HEADER_BYTES);
    this.mark = this.#database.readSample()?.start.includes(mark) ? mark : undefined;
  }

  /** A copy from this opening has the mark, so the files are also compared between writes. */
  get isOverwritten(): boolean {
    this.#isOverwritten ||=
      this.#hasLostMark() || this.#database.compare() === 'changed' || this.#isWalOverwritten();
    return this.#isOverwritten;
  }

  /** Whether the database is now a copy from another opening. This holds during writes too. */
  #hasLostMark(): boolean {
    const { mark } = this;
    if (mark === undefined || this.#hasEnded) return false;
    const isMissing = (): boolean => this.#database.readSample()?.start.includes(mark) === false;
    // a read may overlap the store's own write of that page
    return isMissing() && isMissing();
  }

  /** SQLite reuses the log's space, so an earlier copy can have the same size and header. */
  #isWalOverwritten(): boolean {
    const comparison = this.#wal.compare();
    if (comparison !== 'touched') return comparison === 'changed';
    const found = tryOr(() => findLastCommit(readLog(this.#wal)), undefined);
    return found !== undefined && this.#lastCommit !== undefined && found !== this.#lastCommit;
  }

  get walPresence(): Presence {
    return this.#hasEnded ? 'unknown' : this.#wal.presence;
  }

  get #isDatabaseIntact(): boolean {
    return this.#database.presence === 'same' && !this.isOverwritten;
  }

  /** The kind of log beside the store's own database, if it has other commits than the store's. */
  get otherWal(): OtherWal | undefined {
    if (this.walPresence !== 'other' || !this.#isDatabaseIntact) return undefined;
    return tryOr(() => this.#classifyOtherWal(), 'foreign');
  }

  #classifyOtherWal(): OtherWal | undefined {
    using file = openReadable(this.#wal.path);
    const other = readLog(file);
    if (other.kind === 'empty') return undefined;
    if (!findMergedPart(other, readDatabaseLink(this.#database))) return 'foreign';
    return findLastCommit(other) === findLastCommit(readLog(this.#wal)) ? undefined : 'restored';
  }

  /** Whether the store's log now lies beside another database, which was written over its own. */
  get isWalStale(): boolean {
    if (this.walPresence !== 'same' || this.#database.presence !== 'same') return false;
    if (!this.isOverwritten) return false;
    const log = readLog(this.#wal);
    const database = readDatabaseLink(this.#database);
    if (!database || findLastCommit(log) !== (this.#lastCommit ?? findLastCommit(log)))
      return false;
    const merged = findMergedPart(log, database);
    return log.kind === 'linked' && (merged === undefined || merged === 'some');
  }

  /** Whether closing the store would change only its own files, or an exact copy of its log. */
  get mayMerge(): boolean {
    return this.#isDatabaseIntact && this.otherWal === undefined;
  }

  /**
   * Copies one of the store's own files, wherever it is now. The store must be idle.
   * @throws the file system's error
   */
  copyTo(file: 'database' | 'wal', path: string): void {
    (file === 'wal' ? this.#wal : this.#database).copyTo(path);
  }

  noteCommit(id: string): void {
    this.#lastCommit = id;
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
