// SQLite applies any write-ahead log that it finds beside a database. So each commit stores its own
// id and that of the commit before it, and the files show whether they belong together
// (src/home/DESIGN.md, "The database and its log").
import type { ReadableFile } from './readable-file.js';
import { listShortRows, readPage, readPageVersions } from './sqlite-format.js';

/** The table `meta` is the first of the schema, and fits into one page. */
const META_PAGE = 2;

/** The row of `meta` that holds the link. */
export const LINK_ROW = 'opening';

/** The id of a database's state, if no release since 0.14.0 has opened it. */
const NO_ID = '0'.repeat(16);

/** What a commit stores about itself. Each field has 16 hexadecimal digits. */
export interface Link {
  /** random for each opening of the database */
  readonly mark: string;
  readonly id: string;
  /** undefined if 0.14.0 or earlier opened the database last */
  readonly previous: string | undefined;
}

export const formatLink = ({ mark, previous, id }: Link): string => `${mark} 1 ${previous} ${id}`;

/** 0.14.0 writes only the mark. The digit after it is the version of the format. */
const LINK = /^(?<mark>[0-9a-f]{16})(?: 1 (?<previous>[0-9a-f]{16}) (?<id>[0-9a-f]{16}))?$/;

/** @param text the row's value, or an empty string if there is no such row */
export function parseLink(text: string): Link {
  const { mark = NO_ID, previous, id = mark } = LINK.exec(text)?.groups ?? {};
  return { mark, previous, id };
}

function findLink(page: Buffer | undefined): Link | undefined {
  const rows = page ? listShortRows(page) : [];
  if (!rows.some((row) => row.startsWith('store_id'))) return undefined;
  const link = rows.find((row) => row.startsWith(LINK_ROW)) ?? '';
  return parseLink(link.slice(LINK_ROW.length));
}

/**
 * The last commit that was merged into the database file.
 * @returns undefined if the file is damaged, or is not a store
 */
export const readDatabaseLink = (database: ReadableFile): Link | undefined =>
  findLink(readPage(database, META_PAGE));

export type LogContent =
  | { readonly kind: 'empty' }
  /** written by 0.14.0 or earlier */
  | { readonly kind: 'unlinked' }
  /** `ids` has the commit from which the log starts, and then its own */
  | { readonly kind: 'linked'; readonly ids: readonly string[] };

export function readLog(wal: ReadableFile): LogContent {
  const ids: string[] = [];
  for (const page of readPageVersions(wal, META_PAGE)) {
    const link = findLink(page);
    if (ids.length === 0) {
      if (link?.previous === undefined) return { kind: 'unlinked' };
      ids.push(link.previous);
    }
    if (link) ids.push(link.id);
  }
  return ids.length === 0 ? { kind: 'empty' } : { kind: 'linked', ids };
}

/**
 * Whether applying the log gives the state after its last commit. That holds for the database from
 * which it starts, and for one into which it was merged, wholly or in part.
 */
export const continues = (log: LogContent, database: Link | undefined): boolean =>
  log.kind === 'linked' && database !== undefined && log.ids.includes(database.id);

export const findLastCommit = (log: LogContent): string | undefined =>
  log.kind === 'linked' ? log.ids.at(-1) : undefined;
