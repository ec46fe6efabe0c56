import { realpathSync } from 'node:fs';
import { relative } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile, type Presence } from '../../core/files/held-file.js';
import { findHomeChange, guardHome, type HomeChange } from '../../core/files/home-guard.js';
import { locateWitness, type Home } from '../../core/home-paths.js';
import { tellHsmsOfLostHome } from '../../cluster/supervision/process.js';
import { findStaleWal, setAsideWal } from '../../home/stale-wal.js';
import type { StatusDocument } from '../../protocol/keyspan/operator.js';
import type { OverwriteWatch } from '../../store/sqlite/overwrite-watch.js';

/** The latest changes are only in the write-ahead log. */
const WAL_CHANGES: Partial<Record<Presence, HomeChange>> = {
  missing: 'deleted',
  other: 'replaced',
};

/** Notices when the daemon's home is deleted, replaced or renamed (src/home/DESIGN.md). */
class HomeWatch {
  readonly #home: Home;
  readonly #path: string;
  readonly #witness: HeldFile | undefined;
  readonly #database: OverwriteWatch | undefined;
  #wasOverwritten = false;

  constructor(home: Home, database: OverwriteWatch | undefined) {
    this.#home = home;
    this.#path = locateWitness(home);
    this.#witness = HeldFile.open(this.#path);
    this.#database = database;
  }

  findChange(): HomeChange | undefined {
    if (this.#database?.isOverwritten) {
      if (!this.#wasOverwritten) this.#handleOverwrite(this.#database);
      return 'replaced';
    }
    const presence = this.#witness?.compare(this.#path);
    if (presence === 'other') return 'replaced';
    if (presence !== 'missing') return WAL_CHANGES[this.#database?.walPresence ?? 'unknown'];
    // the daemon's working directory is its home, and follows a rename
    const moved = this.#witness?.compare(relative(this.#home.root, this.#path));
    return moved === 'same' ? 'renamed' : 'deleted';
  }

  #handleOverwrite(database: OverwriteWatch): void {
    this.#wasOverwritten = true;
    // the HSMs only compare inodes, and these are unchanged
    tellHsmsOfLostHome();
    // if this daemon were killed, no later start could tell that the log is stale
    if (database.hasLostMark && database.isWalStale) this.#setAsideWal();
  }

  #setAsideWal(): void {
    tryOr(() => setAsideWal(this.#home), undefined);
  }

  protectNewDatabase(): void {
    const database = this.#database;
    if (!database) return;
    // otherwise the next start does this, and the daemon need not touch the folder
    if (database.isWalStale && findStaleWal(this.#home) === undefined) this.#setAsideWal();
    // an ordinary exit makes SQLite merge its log into a database file that has kept its inode
    if (database.isOverwritten) process.kill(process.pid, 'SIGKILL');
  }
}

let databaseMark: string | undefined;

/** The text by which a copy of the open database can be recognized. */
export const getDatabaseMark = (): string | undefined => databaseMark;

/**
 * Guards a home from now on. Its store must be open.
 * @param database undefined for an ephemeral home
 */
export function watchHome(home: Home, database: OverwriteWatch | undefined): void {
  const watch = new HomeWatch(home, database);
  databaseMark = database?.mark;
  guardHome(() => watch.findChange());
  // this also runs after an uncaught error
  process.once('exit', () => watch.protectNewDatabase());
}

/** The fields that a status gets if the home has changed. */
export function describeHomeChange(): Pick<StatusDocument, 'homeChange' | 'homeRenamedTo'> {
  const homeChange = findHomeChange();
  if (homeChange !== 'renamed') return homeChange ? { homeChange } : {};
  const homeRenamedTo = tryOr(() => realpathSync.native('.'), undefined);
  return { homeChange, ...(homeRenamedTo !== undefined && { homeRenamedTo }) };
}
