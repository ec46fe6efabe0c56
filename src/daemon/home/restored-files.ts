// Keeps a daemon that stops from damaging a store that was put back while it ran
// (src/home/DESIGN.md).
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { DATABASE_FILE, type Home } from '../../core/home-paths.js';
import { chooseKeptPaths, setAsideWal } from '../../home/kept-logs.js';
import type { OverwriteWatch } from '../../store/sqlite/overwrite-watch.js';

/**
 * Keeps both logs if another one has taken the place of this daemon's. Closing the store would
 * merge this daemon's log into the database, and delete the other.
 */
export function keepBothLogs(home: Home, database: OverwriteWatch | undefined): void {
  const other = database?.otherWal;
  if (!database || !other) return;
  const isSaved = other === 'restored' && saveStore(home, database);
  if (!isSaved) tryOr(() => setAsideWal(home), undefined);
}

/** @returns false if the copies could not be written, as on a full disk */
function saveStore(home: Home, database: OverwriteWatch): boolean {
  const saved = chooseKeptPaths(home);
  const draft = chooseKeptPaths(home).database;
  try {
    database.copyTo('wal', saved.wal);
    database.copyTo('database', saved.database);
    // SQLite merges nothing into a database that has lost its name, not even at the exit
    database.copyTo('database', draft);
    renameSync(draft, join(home.store, DATABASE_FILE));
    return true;
  } catch {
    for (const path of [saved.wal, saved.database, draft]) rmSync(path, { force: true });
    return false;
  }
}

/** Runs at the daemon's exit, and kills the process if the database has been overwritten. */
export function protectRestoredFiles(home: Home, database: OverwriteWatch | undefined): void {
  keepBothLogs(home, database);
  if (!database?.isOverwritten) return;
  // the restored home may be for 0.14.0, whose start cannot tell that the log is stale
  tryOr(() => database.isWalStale && setAsideWal(home), undefined);
  // an ordinary exit makes SQLite merge its log into a database file that has kept its inode
  process.kill(process.pid, 'SIGKILL');
}
