// What a start says about the files in a home's folder `store`.
import { readdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError, rewordError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { DATABASE_FILE, isKeptFile, type Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { hasTokensOrBackups } from '../../home/home-contents.js';
import { findLogs, hasContent } from '../../store/sqlite/found-logs.js';

/**
 * Call this before you open the database. SQLite would delete a log whose database is missing.
 * @throws KeyspanError KeyspanConfig
 */
export function requireDatabaseOfLog(home: Home): void {
  const path = join(home.store, DATABASE_FILE);
  const database = tryOr(() => realpathSync(path), path);
  const logs = findLogs(database);
  if (logs.length === 0 || hasContent(database) || !hasTokensOrBackups(home)) return;
  const message =
    line`${home.root} has tokens or backups, but its database is empty or missing. Put it back, ` +
    line`and start again. Keep ${logs.join(' and ')}, because the database needs it.`;
  throw new KeyspanError('KeyspanConfig', message);
}

export const listKeptFiles = ({ store }: Home): string[] =>
  tryOr(() => readdirSync(store), [])
    .filter(isKeptFile)
    .map((name) => join(store, name));

/** A start may fail because this start, or an earlier one, has applied the wrong log. */
export function mentionKeptFiles(error: unknown, home: Home): unknown {
  const paths = listKeptFiles(home);
  if (paths.length === 0) return error;
  const mention =
    line`Keyspan has kept these files of the store as it found them: ${paths.join(', ')}. ` +
    'They may have the only records of your newest keys. To go back, copy all files with one ' +
    'suffix over those without it.';
  return rewordError(error, (message) => `${message}\n${mention}`);
}
