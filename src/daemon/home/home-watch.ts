import { realpathSync, renameSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile } from '../../core/files/held-file.js';
import { findHomeChange, guardHome, type HomeChange } from '../../core/files/home-guard.js';
import { DATABASE_FILE, locateWitness, type Home } from '../../core/home-paths.js';
import { tellHsmsOfLostHome } from '../../cluster/supervision/process.js';
import { chooseKeptPaths, setAsideWal } from '../../home/kept-logs.js';
import type { StatusDocument } from '../../protocol/keyspan/operator.js';
import type { OverwriteWatch } from '../../store/sqlite/overwrite-watch.js';

/** Notices when the daemon's home is deleted, replaced or renamed (src/home/DESIGN.md). */
class HomeWatch {
  readonly #home: Home;
  readonly #path: string;
  readonly #witness: HeldFile | undefined;
  readonly #database: OverwriteWatch | undefined;
  #hasToldHsms = false;

  constructor(home: Home, database: OverwriteWatch | undefined) {
    this.#home = home;
    this.#path = locateWitness(home);
    this.#witness = HeldFile.open(this.#path);
    this.#database = database;
  }

  findChange(): HomeChange | undefined {
    if (this.#database?.isOverwritten) return this.#giveUpHome();
    const presence = this.#witness?.compare(this.#path);
    if (presence === 'other') return 'replaced';
    if (presence !== 'missing') return this.#findWalChange();
    // the daemon's working directory is its home, and follows a rename
    const moved = this.#witness?.compare(relative(this.#home.root, this.#path));
    return moved === 'same' ? 'renamed' : 'deleted';
  }

  /** The latest changes are only in the write-ahead log. */
  #findWalChange(): HomeChange | undefined {
    const presence = this.#database?.walPresence;
    if (presence === 'other') return this.#giveUpHome();
    return presence === 'missing' ? 'deleted' : undefined;
  }

  /** Tells the HSMs of a replacement that they cannot see, because the database has its inode. */
  #giveUpHome(): HomeChange {
    if (!this.#hasToldHsms) tellHsmsOfLostHome();
    this.#hasToldHsms = true;
    return 'replaced';
  }

  /**
   * Keeps both logs if another one has taken the place of this daemon's. Closing the store would
   * merge this daemon's log into the database, and delete the other.
   */
  keepBothLogs(): void {
    const database = this.#database;
    const other = database?.otherWal;
    if (!database || !other) return;
    const isSaved = other === 'restored' && this.#saveStore(database);
    if (!isSaved) tryOr(() => setAsideWal(this.#home), undefined);
  }

  /** @returns false if the copies could not be written, as on a full disk */
  #saveStore(database: OverwriteWatch): boolean {
    const saved = chooseKeptPaths(this.#home);
    const draft = chooseKeptPaths(this.#home).database;
    try {
      database.copyTo('wal', saved.wal);
      database.copyTo('database', saved.database);
      // SQLite merges nothing into a database that has lost its name, not even at the exit
      database.copyTo('database', draft);
      renameSync(draft, join(this.#home.store, DATABASE_FILE));
      return true;
    } catch {
      for (const path of [saved.wal, saved.database, draft]) rmSync(path, { force: true });
      return false;
    }
  }

  protectRestoredFiles(): void {
    this.keepBothLogs();
    const database = this.#database;
    if (!database?.isOverwritten) return;
    // the restored home may be for 0.14.0, whose start cannot tell that the log is stale
    tryOr(() => database.isWalStale && setAsideWal(this.#home), undefined);
    // an ordinary exit makes SQLite merge its log into a database file that has kept its inode
    process.kill(process.pid, 'SIGKILL');
  }
}

let databaseMark: string | undefined;

/** The text by which a copy of the open database can be recognized. */
export const getDatabaseMark = (): string | undefined => databaseMark;

/**
 * Guards a home from now on. Its store must be open.
 * @param database undefined for an ephemeral home
 * @returns a function to call before the store is closed
 */
export function watchHome(home: Home, database: OverwriteWatch | undefined): () => void {
  const watch = new HomeWatch(home, database);
  databaseMark = database?.mark;
  guardHome(() => watch.findChange());
  // this also runs after an uncaught error
  process.once('exit', () => watch.protectRestoredFiles());
  return () => watch.keepBothLogs();
}

/** The fields that a status gets if the home has changed. */
export function describeHomeChange(): Pick<StatusDocument, 'homeChange' | 'homeRenamedTo'> {
  const homeChange = findHomeChange();
  if (homeChange !== 'renamed') return homeChange ? { homeChange } : {};
  const homeRenamedTo = tryOr(() => realpathSync.native('.'), undefined);
  return { homeChange, ...(homeRenamedTo !== undefined && { homeRenamedTo }) };
}
