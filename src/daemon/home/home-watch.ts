import { realpathSync } from 'node:fs';
import { join, relative } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { HeldFile } from '../../core/files/held-file.js';
import { findHomeChange, guardHome, type HomeChange } from '../../core/files/home-guard.js';
import { JOURNAL_FILE, locateWitness, type Home } from '../../core/home-paths.js';
import { tellHsmsOfLostHome } from '../../cluster/supervision/process.js';
import type { StatusDocument } from '../../protocol/keyspan/operator.js';
import type { OverwriteWatch } from '../../store/sqlite/overwrite-watch.js';

/** Notices when the daemon's home is deleted, replaced or renamed (src/home/DESIGN.md). */
class HomeWatch {
  readonly #home: Home;
  readonly #path: string;
  readonly #witness: HeldFile | undefined;
  readonly #journalPath: string;
  readonly #journal: HeldFile | undefined;
  readonly #database: OverwriteWatch | undefined;
  #hasToldHsms = false;

  constructor(home: Home, database: OverwriteWatch | undefined) {
    this.#home = home;
    this.#path = locateWitness(home);
    this.#witness = HeldFile.open(this.#path);
    this.#journalPath = join(home.store, JOURNAL_FILE);
    this.#journal = HeldFile.open(this.#journalPath);
    this.#database = database;
  }

  findChange(): HomeChange | undefined {
    if (this.#database?.isOverwritten) return this.#giveUpHome();
    const presence = this.#witness?.compare(this.#path);
    if (presence === 'other') return 'replaced';
    if (presence !== 'missing') return this.#findJournalChange();
    // the daemon's working directory is its home, and follows a rename
    const moved = this.#witness?.compare(relative(this.#home.root, this.#path));
    return moved === 'same' ? 'renamed' : 'deleted';
  }

  /** SQLite keeps its journal open. Nobody could undo half a commit with one that has no name. */
  #findJournalChange(): HomeChange | undefined {
    const presence = this.#journal?.compare(this.#journalPath);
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

/**
 * Guards a home from now on. Its store must be open.
 * @param database undefined for an ephemeral home
 */
export function watchHome(home: Home, database: OverwriteWatch | undefined): void {
  const watch = new HomeWatch(home, database);
  guardHome(() => watch.findChange());
}

/** The fields that a status gets if the home has changed. */
export function describeHomeChange(): Pick<StatusDocument, 'homeChange' | 'homeRenamedTo'> {
  const homeChange = findHomeChange();
  if (homeChange !== 'renamed') return homeChange ? { homeChange } : {};
  const homeRenamedTo = tryOr(() => realpathSync.native('.'), undefined);
  return { homeChange, ...(homeRenamedTo !== undefined && { homeRenamedTo }) };
}
