import { realpathSync } from 'node:fs';
import { relative } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile } from '../../core/files/held-file.js';
import { findHomeChange, guardHome, type HomeChange } from '../../core/files/home-guard.js';
import { locateWitness, type Home } from '../../core/home-paths.js';
import { tellHsmsOfLostHome } from '../../cluster/supervision/process.js';
import type { StatusDocument } from '../../protocol/keyspan/operator.js';
import type { OverwriteWatch } from '../../store/sqlite/overwrite-watch.js';
import { keepBothLogs, protectRestoredFiles } from './restored-files.js';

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
  process.once('exit', () => protectRestoredFiles(home, database));
  return () => keepBothLogs(home, database);
}

/** The fields that a status gets if the home has changed. */
export function describeHomeChange(): Pick<StatusDocument, 'homeChange' | 'homeRenamedTo'> {
  const homeChange = findHomeChange();
  if (homeChange !== 'renamed') return homeChange ? { homeChange } : {};
  const homeRenamedTo = tryOr(() => realpathSync.native('.'), undefined);
  return { homeChange, ...(homeRenamedTo !== undefined && { homeRenamedTo }) };
}
