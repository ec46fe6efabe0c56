// Decides what a start does with the write-ahead log that it finds (src/home/DESIGN.md).
import { findMergedPart, type Link, type LogContent } from '../core/store-files/commit-chain.js';

/** How the files compare with those that the last daemon recorded in `daemon.json`. */
export interface FileHistory {
  readonly isSameDatabase: boolean;
  readonly isSameWal: boolean;
  /** the mark of that daemon's opening, unless a full disk kept it out of the database */
  readonly mark: string | undefined;
  /** the log is older than its own inode, which only a copy can be */
  readonly isWalCopied: boolean;
  /** nothing has touched the log since before the database was put in place */
  readonly isWalUntouched: boolean;
}

export interface WalEvidence {
  readonly log: LogContent;
  readonly walRestarts: number;
  readonly isWalDamaged: boolean;
  /** the database lacks pages at its end */
  readonly isCutOff: boolean;
  /** the versions in the database's header */
  readonly schema: string;
  /** `torn` has a database's first page, but no readable id */
  readonly database: Link | 'missing' | 'torn' | 'unreadable';
  /** undefined if no daemon has left a record */
  readonly history: FileHistory | undefined;
  readonly hasTokensOrBackups: boolean;
}

export type WalDecision =
  | 'apply'
  | 'set-aside'
  | 'set-aside-damaged'
  | 'refuse-missing-database'
  | 'refuse-damaged-database'
  | 'refuse-undecided';

export function decideAboutWal(evidence: WalEvidence): WalDecision {
  const { log, database, history } = evidence;
  if (log.kind === 'empty') return evidence.isWalDamaged ? 'set-aside-damaged' : 'apply';
  // SQLite would delete the log, and its database may still come back
  if (database === 'missing') {
    return evidence.hasTokensOrBackups ? 'refuse-missing-database' : 'set-aside';
  }
  if (database === 'unreadable' || evidence.isCutOff) return 'refuse-damaged-database';
  if (log.kind === 'unlinked') return decideWithoutIds(evidence);
  if (database === 'torn') {
    // a power failure can tear a page during a checkpoint, and the log then repairs it
    const isOwn = history?.isSameDatabase && log.links[0]?.schema === evidence.schema;
    return isOwn ? 'apply' : 'refuse-damaged-database';
  }
  const merged = findMergedPart(log, database);
  // a checkpoint that has failed leaves this too, but usually it is a saved copy that was opened
  if (merged === 'some' && isOnlyDatabaseReplaced(history)) return 'set-aside';
  return merged ? 'apply' : 'set-aside';
}

/** In a copy of a home, both files are new. */
const isOnlyDatabaseReplaced = (history: FileHistory | undefined): history is FileHistory =>
  history?.isSameWal === true && !history.isSameDatabase;

/** A log of 0.14.0 or earlier does not say where it starts. */
function decideWithoutIds({ database, history, walRestarts }: WalEvidence): WalDecision {
  if (!isOnlyDatabaseReplaced(history) || history.isWalCopied) return 'apply';
  if (history.mark === undefined || typeof database === 'string') return 'refuse-undecided';
  if (database.mark !== history.mark) return 'set-aside';
  // The log restarts once when the mark is merged. Until its next restart, it has every change
  // since the opening, and so fits each copy of the database that has the mark.
  if (walRestarts <= 1) return 'apply';
  // `cp` has restored the log together with the database, into the old log's inode
  return history.isWalUntouched ? 'refuse-undecided' : 'apply';
}
