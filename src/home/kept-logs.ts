// Write-ahead logs that were not applied stay in the folder `store`, under another name.
import { randomBytes } from 'node:crypto';
import { readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { rewordError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { DATABASE_FILE, WAL_FILE, type Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';

const KEPT_FILE = /^store\.db(-wal)?\.stale-[0-9a-f]{12}$/;

export const isKeptFile = (name: string): boolean => KEPT_FILE.test(name);

/** Paths for a log, and for a copy of its database. */
export function chooseKeptPaths({ store }: Home): { database: string; wal: string } {
  const suffix = `.stale-${randomBytes(6).toString('hex')}`;
  return { database: join(store, DATABASE_FILE + suffix), wal: join(store, WAL_FILE + suffix) };
}

/**
 * @returns the log's new path, unless another process was faster
 * @throws the file system's error
 */
export function setAsideWal(home: Home): string | undefined {
  const { wal } = chooseKeptPaths(home);
  try {
    renameSync(join(home.store, WAL_FILE), wal);
    return wal;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** The suffixes of the kept files that are named after this one. */
function listSuffixes({ store }: Home, file: string): string[] {
  return tryOr(() => readdirSync(store), [])
    .filter((name) => isKeptFile(name) && name.startsWith(`${file}.`))
    .map((name) => name.slice(file.length));
}

/** The paths of the logs that were set aside without a copy of their database. */
export function listLoneLogs(home: Home): string[] {
  const databases = listSuffixes(home, DATABASE_FILE);
  return listSuffixes(home, WAL_FILE)
    .filter((suffix) => !databases.includes(suffix))
    .map((suffix) => join(home.store, WAL_FILE + suffix));
}

export const hasKeptLog = (home: Home): boolean => listSuffixes(home, WAL_FILE).length > 0;

/** Adds the home's kept logs to the error of a start. */
export function mentionKeptLogs(error: unknown, home: Home): unknown {
  const paths = listSuffixes(home, WAL_FILE).map((suffix) => join(home.store, WAL_FILE + suffix));
  if (paths.length === 0) return error;
  const mention =
    line`Keyspan has set aside a write-ahead log that it could not apply: ${paths.join(', ')}. ` +
    'Keep it, because it may have the only records of your newest keys.';
  return rewordError(error, (message) => `${message}\n${mention}`);
}

/** One message for each database that a daemon has saved together with its log. */
export function describeSavedStores(home: Home): string[] {
  const logs = listSuffixes(home, WAL_FILE);
  return listSuffixes(home, DATABASE_FILE)
    .filter((suffix) => logs.includes(suffix))
    .map((suffix) => {
      const database = join(home.store, DATABASE_FILE + suffix);
      const wal = join(home.store, WAL_FILE + suffix);
      return (
        "A restore replaced the write-ahead log of a running daemon. That daemon's records are " +
        line`saved as ${database} and ${wal}. Delete both if you do not need its later changes.`
      );
    });
}
