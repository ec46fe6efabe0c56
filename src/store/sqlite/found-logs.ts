// SQLite applies any journal or write-ahead log that it finds, even that of another database. So
// the files are copied first (src/store/DESIGN.md, "One file").
import { randomBytes } from 'node:crypto';
import { constants, copyFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { flushPathSync } from '../../core/files/flush.js';
import { line } from '../../core/text/printable-text.js';

export const hasContent = (path: string): boolean =>
  (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0;

/** The journal of a commit that has not ended, or the log of a release up to 0.15.0. */
export const nameLogs = (database: string): string[] => [`${database}-journal`, `${database}-wal`];

export const findLogs = (database: string): string[] => nameLogs(database).filter(hasContent);

/** What an opening has done with the logs that it found. */
export interface AppliedLogs {
  /** for the user */
  readonly notice: string;
  /** the path of the database, without symbolic links */
  readonly database: string;
  /** what the names of the copies end in */
  readonly suffix: string;
}

/** Copies of a database and its logs, from before SQLite has applied these. */
export class FoundLogs {
  readonly #database: string;
  readonly #logs: readonly string[];
  readonly #suffix = `.stale-${randomBytes(6).toString('hex')}`;

  private constructor(database: string, logs: readonly string[]) {
    this.#database = database;
    this.#logs = logs;
  }

  /**
   * @returns undefined if the database has no log
   * @throws KeyspanError StoreFailed
   */
  static copyAside(database: string): FoundLogs | undefined {
    const logs = findLogs(database);
    if (logs.length === 0) return undefined;
    const found = new FoundLogs(database, logs);
    try {
      found.#copy();
    } catch (cause) {
      found.removeCopies();
      const message =
        line`Keyspan must copy ${found.#files.join(' and ')} before it starts, and could not: ` +
        `${(cause as Error).message}. Make room for one copy of each.`;
      throw new KeyspanError('StoreFailed', message, { cause });
    }
    return found;
  }

  get #files(): string[] {
    return [this.#database, ...this.#logs];
  }

  #copy(): void {
    for (const file of this.#files) {
      copyFileSync(file, file + this.#suffix, constants.COPYFILE_EXCL);
      flushPathSync(file + this.#suffix);
    }
    flushPathSync(dirname(this.#database));
  }

  removeCopies(): void {
    for (const file of this.#files) rmSync(file + this.#suffix, { force: true });
  }

  /** Call this once the database is closed. */
  putBack(): void {
    for (const file of this.#files) renameSync(file + this.#suffix, file);
    flushPathSync(dirname(this.#database));
  }

  createRefusal(cause: unknown): KeyspanError {
    const logs = this.#logs.join(' and ');
    const message =
      line`${this.#database} is damaged if SQLite applies ${logs} to it. Both are as this start ` +
      'found them. Put back the database that belongs to that log. If you have restored this ' +
      'database on purpose, move the log out of the folder, and keep it.';
    return new KeyspanError('StoreCorrupt', message, { cause });
  }

  /** A log of another database may do no visible damage, so only the user can tell. */
  describe(): AppliedLogs {
    const database = this.#database;
    const suffix = this.#suffix;
    const logs = this.#logs.join(' and ');
    const copies = this.#files.map((file) => file + suffix);
    const notice =
      line`SQLite has applied ${logs}, which a daemon had left. The files as they were found are ` +
      line`kept as ${copies.join(' and ')}. Delete them once you have checked your keys. ` +
      'Nothing needs repair if you have replaced no file, or have put back a database together ' +
      'with its own log. Only if you have put a database beside the log of a different database: ' +
      line`stop Keyspan, save ${database} elsewhere, and copy ${database + suffix} over ` +
      line`${database}. In any other case, that would lose records or damage the store.`;
    return { notice, database, suffix };
  }
}
