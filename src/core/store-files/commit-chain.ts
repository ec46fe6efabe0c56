// SQLite applies any write-ahead log that it finds beside a database. So each commit stores its own
// id and that of the commit before it, and the files show whether they belong together
// (src/home/DESIGN.md, "The database and its log").
import type { ReadableFile } from './readable-file.js';
import { listShortRows, readPage, readPageVersions, readSchemaVersions } from './sqlite-format.js';

/** The table `meta` is the first of the schema, and fits into one page. */
const META_PAGE = 2;

/** The row of `meta` that holds the link. */
export const LINK_ROW = 'opening';

/** The id of a database's state, if no release since 0.14.0 has opened it. */
const NO_ID = '0'.repeat(16);

/** What a commit stores about itself. */
export interface Link {
  /** random for each opening of the database */
  readonly mark: string;
  readonly id: string;
  /** undefined if 0.14.0 or earlier opened the database last */
  readonly previous: string | undefined;
  /** tells the database from a rebuilt one, which has the same rows in other pages */
  readonly schema: string | undefined;
}

export const formatSchema = (versions: readonly number[]): string => versions.join('.');

/** The digit after the mark is the version of the format. 0.14.0 writes only the mark. */
export const formatLink = ({ mark, previous, id, schema }: Link): string =>
  `${mark} 1 ${previous} ${id} ${schema}`;

const LINK = /^(?<mark>\w{16})(?: 1 (?<previous>\w{16}) (?<id>\w{16}) (?<schema>[\d.]+))?$/;

/** @param text the row's value, or an empty string if there is no such row */
export function parseLink(text: string): Link {
  const { mark = NO_ID, previous, id = mark, schema } = LINK.exec(text)?.groups ?? {};
  return { mark, previous, id, schema };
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
export function readDatabaseLink(database: ReadableFile): Link | undefined {
  const link = findLink(readPage(database, META_PAGE));
  return link && { ...link, schema: formatSchema(readSchemaVersions(database)) };
}

export type LogContent =
  | { readonly kind: 'empty' }
  /** written by 0.14.0 or earlier */
  | { readonly kind: 'unlinked' }
  | { readonly kind: 'linked'; readonly start: string; readonly links: readonly Link[] };

export function readLog(wal: ReadableFile): LogContent {
  const links: Link[] = [];
  for (const page of readPageVersions(wal, META_PAGE)) {
    const link = findLink(page);
    if (links.length === 0 && link?.previous === undefined) return { kind: 'unlinked' };
    if (link) links.push(link);
  }
  const start = links[0]?.previous;
  return start === undefined ? { kind: 'empty' } : { kind: 'linked', start, links };
}

export const findLastCommit = (log: LogContent): string | undefined =>
  log.kind === 'linked' ? log.links.at(-1)?.id : undefined;

/**
 * Says how much of a log a database has. Applying the log to it gives the log's last state.
 * @returns undefined if the log belongs to another database
 */
export function findMergedPart(
  log: LogContent,
  database: Link | undefined,
): 'none' | 'some' | 'all' | undefined {
  if (log.kind !== 'linked' || !database) return undefined;
  if (!log.links.some(({ schema }) => schema === database.schema)) return undefined;
  if (database.id === log.start) return 'none';
  if (database.id === findLastCommit(log)) return 'all';
  return log.links.some(({ id }) => id === database.id) ? 'some' : undefined;
}
