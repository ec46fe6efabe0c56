// A restore may replace a home's database, and leave the previous one's write-ahead log beside it.
// SQLite would apply that log to the new database, and damage it (src/home/DESIGN.md).
import { existsSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { formatIdentity, hasCreationTime } from '../core/files/file-identity.js';
import { DATABASE_FILE, WAL_FILE, type Home } from '../core/home-paths.js';
import {
  findMergedPart,
  formatSchema,
  readDatabaseLink,
  readLog,
} from '../core/store-files/commit-chain.js';
import { openReadable, type ReadableFile } from '../core/store-files/readable-file.js';
import {
  countWalRestarts,
  hasDamagedHeader,
  isCutOff,
  readPage,
  readSchemaVersions,
  WAL_HEADER_BYTES,
} from '../core/store-files/sqlite-format.js';
import { line } from '../core/text/printable-text.js';
import { hasTokensOrBackups } from './home-contents.js';
import { listLoneLogs, setAsideWal } from './kept-logs.js';
import { readRecordedField } from './recorded-field.js';
import { decideAboutWal } from './wal-rule.js';
import type { FileHistory, WalDecision, WalEvidence } from './wal-rule.js';

/** The identities of a database and its write-ahead log, which a daemon records. */
interface StoreFiles {
  readonly database: string;
  readonly wal: string;
  /** the text that the daemon's opening has written into the database */
  readonly mark?: string | undefined;
}

const examine = (path: string) => tryOr(() => statSync(path, { bigint: true }), undefined);

function identify(path: string): string | undefined {
  const file = examine(path);
  return file && formatIdentity(file);
}

/** @returns undefined if the home has no such files, or they could not be recognized later */
export function identifyStoreFiles(home: Home, mark: string | undefined): StoreFiles | undefined {
  const root = examine(home.root);
  if (!root || !hasCreationTime(root)) return undefined;
  const database = identify(join(home.store, DATABASE_FILE));
  const wal = identify(join(home.store, WAL_FILE));
  return database && wal ? { database, wal, mark } : undefined;
}

function readHistory(home: Home): FileHistory | undefined {
  const recorded: Partial<StoreFiles> = readRecordedField(home.daemonRecord, 'storeFiles') ?? {};
  const database = examine(join(home.store, DATABASE_FILE));
  const wal = examine(join(home.store, WAL_FILE));
  if (recorded.wal === undefined || !database || !wal) return undefined;
  return {
    isSameDatabase: formatIdentity(database) === recorded.database,
    isSameWal: formatIdentity(wal) === recorded.wal,
    mark: recorded.mark,
    isWalCopied: wal.mtimeNs < wal.birthtimeNs,
    isWalUntouched: wal.ctimeNs === wal.mtimeNs && wal.ctimeNs < database.ctimeNs,
  };
}

function classifyDatabase(database: ReadableFile): WalEvidence['database'] {
  if (database.read(0, 1).length === 0) return 'missing';
  return readDatabaseLink(database) ?? (readPage(database, 1) ? 'torn' : 'unreadable');
}

function decide(home: Home): WalDecision {
  using database = openReadable(join(home.store, DATABASE_FILE));
  using wal = openReadable(join(home.store, WAL_FILE));
  const readVersions = (): string =>
    wal.read(0, WAL_HEADER_BYTES).toString('hex') + readDatabaseLink(database)?.id;
  const before = readVersions();
  const decision = decideAboutWal({
    log: readLog(wal),
    walRestarts: countWalRestarts(wal),
    isWalDamaged: hasDamagedHeader(wal),
    isCutOff: isCutOff(database, wal),
    schema: formatSchema(readSchemaVersions(database)),
    database: classifyDatabase(database),
    history: readHistory(home),
    hasTokensOrBackups: hasTokensOrBackups(home),
  });
  // otherwise a running daemon has just made a checkpoint, and its lock will refuse the caller
  return readVersions() === before ? decision : 'apply';
}

function createRefusal(home: Home, decision: WalDecision): KeyspanError | undefined {
  const database = join(home.store, DATABASE_FILE);
  const wal = join(home.store, WAL_FILE);
  const kept = line`The newest records are in its write-ahead log ${wal}, so keep that file.`;
  const remedy = 'Put the database back, or a saved copy of it, and start again.';
  if (decision === 'refuse-missing-database') {
    const problem = line`${home.root} has tokens or backups, but its database is empty or missing.`;
    return new KeyspanError('KeyspanConfig', `${problem} ${kept} ${remedy}`);
  }
  if (decision === 'refuse-damaged-database') {
    const problem = line`The database ${database} is damaged.`;
    return new KeyspanError('StoreCorrupt', `${problem} ${kept} ${remedy}`);
  }
  if (decision !== 'refuse-undecided') return undefined;
  const message =
    line`${database} was replaced, and Keyspan cannot tell whether the write-ahead log ${wal} ` +
    line`belongs to it. Neither was changed. Copy ${home.store} to a safe place first. If the ` +
    line`database is an exact copy of the one that it replaced, delete ${home.daemonRecord}, and ` +
    'the next start applies the log. If it is an older one, move the log out of the folder.';
  return new KeyspanError('KeyspanConfig', message);
}

function setAside(
  home: Home,
  stale: string,
  what = 'of the replaced database',
): string | undefined {
  const path = setAsideWal(home);
  if (!path) return undefined;
  if (identify(path) !== stale) {
    // another process has set the stale log aside in the meantime, and begun this one
    renameSync(path, join(home.store, WAL_FILE));
    return undefined;
  }
  return line`The write-ahead log ${what} was not applied. It is kept as ${path}.`;
}

/**
 * Sets the log aside if it is known to belong to another database.
 * @returns a message for the user, if it did
 * @throws the file system's error
 */
export function setAsideStaleWal(home: Home): string | undefined {
  const wal = identify(join(home.store, WAL_FILE));
  return wal && decide(home) === 'set-aside' ? setAside(home, wal) : undefined;
}

/** A log that was set aside gets its place back when its own database does. */
function bringBackKeptLog(home: Home): string | undefined {
  const path = join(home.store, WAL_FILE);
  if (existsSync(path)) return undefined;
  const fitsDatabase = (kept: string): boolean => {
    using database = openReadable(join(home.store, DATABASE_FILE));
    using wal = openReadable(kept);
    const merged = findMergedPart(readLog(wal), readDatabaseLink(database));
    return merged === 'none' && !isCutOff(database, wal);
  };
  const [kept, ...others] = listLoneLogs(home).filter(fitsDatabase);
  if (kept === undefined || others.length > 0) return undefined;
  renameSync(kept, path);
  return line`The write-ahead log ${kept} continues this database, and was applied to it.`;
}

function judgeWal(home: Home): string | undefined {
  const wal = identify(join(home.store, WAL_FILE));
  if (!wal) return undefined;
  const decision = decide(home);
  const refusal = createRefusal(home, decision);
  if (refusal) throw refusal;
  if (decision === 'set-aside-damaged') return setAside(home, wal, 'is damaged, and');
  return decision === 'set-aside' ? setAside(home, wal) : undefined;
}

/**
 * Call this before you open a home's database. Afterwards, any log beside it may be applied.
 * @returns a message for the user, if a log was set aside or brought back
 * @throws KeyspanError KeyspanConfig or StoreCorrupt, or the file system's error
 */
export function prepareWal(home: Home): string | undefined {
  const messages = [judgeWal(home), bringBackKeptLog(home)];
  return messages.filter((message) => message !== undefined).join(' ') || undefined;
}
