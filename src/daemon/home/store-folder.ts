// What a start says about the files in a home's folder `store`.
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isKeyspanError, KeyspanError, rewordError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { DATABASE_FILE, isKeptFile, type Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { hasTokensOrBackups } from '../../home/home-contents.js';
import { findDaemon } from '../../home/home-processes.js';
import { findLogs, hasContent } from '../../store/sqlite/found-logs.js';

function locateDatabase(home: Home): string {
  const path = join(home.store, DATABASE_FILE);
  return tryOr(() => realpathSync(path), path);
}

/**
 * Call this before you open the database. SQLite would delete a log whose database is missing.
 * @throws KeyspanError KeyspanConfig
 */
export function requireDatabaseOfLog(home: Home): void {
  const database = locateDatabase(home);
  const logs = findLogs(database);
  if (logs.length === 0 || hasContent(database) || !hasTokensOrBackups(home)) return;
  const message =
    line`${home.root} has tokens or backups, but its database is empty or missing. Put it back, ` +
    line`and start again. Keep ${logs.join(' and ')}, because the database needs it.`;
  throw new KeyspanError('KeyspanConfig', message);
}

export const inUse = (home: Home): KeyspanError =>
  new KeyspanError(
    'StoreInUse',
    `Another Keyspan daemon uses ${home.root}. ` +
      'Stop it with `keyspan down`, or choose another home with --home.',
  );

/** Adds what only the home knows to an error from opening its database. */
export function explainStoreError(error: unknown, home: Home): unknown {
  if (isKeyspanError(error, 'StoreInUse') && findDaemon(home)) return inUse(home);
  // beside a log that does not fit it, the database itself may be good
  const isDamaged =
    isKeyspanError(error, 'StoreCorrupt') && findLogs(locateDatabase(home)).length === 0;
  const advice = isDamaged ? adviseKeptFiles(home) : undefined;
  return advice ? rewordError(error, (message) => `${message}\n${advice}`) : error;
}

/**
 * Only for a database that is damaged, empty or missing, because the files are older than it.
 * @returns undefined if no start has kept any
 */
export function adviseKeptFiles(home: Home): string | undefined {
  const database = locateDatabase(home);
  const paths = listKeptFiles(dirname(database));
  if (paths.length === 0) return undefined;
  return (
    line`Earlier starts have kept these files, the newest first: ${paths.join(', ')}. They lack ` +
    'all later changes, but you can go back to them if you have no newer copy. ' +
    line`Move ${database} out of its folder, and keep it. Then copy all files with one suffix to ` +
    'their names without it.'
  );
}

function listKeptFiles(folder: string): string[] {
  const readTime = (path: string): number => tryOr(() => statSync(path).mtimeMs, 0);
  return tryOr(() => readdirSync(folder), [])
    .filter(isKeptFile)
    .map((name) => join(folder, name))
    .toSorted((first, second) => readTime(second) - readTime(first));
}
