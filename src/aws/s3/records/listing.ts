import { LIMITS } from '../../../core/limits.js';
import { compareKeys } from '../../../store/key-order.js';
import type { Entry } from '../../../store/store.js';
import type { RecordStore } from './record-store.js';

/**
 * The entries of an object key are stored under the key, a zero byte and a suffix, so that the
 * store's order is S3's order. The key's own bytes 0 and 1 are escaped in a way that keeps it.
 */
export const entryKey = (base: string, key: string, suffix = ''): string =>
  `${base}${escapeKey(key)}\0${suffix}`;

const escapeKey = (key: string): string =>
  key.replaceAll('\x01', '\x01\x02').replaceAll('\0', '\x01\x01');

function splitEntryKey(base: string, stored: string): { key: string; suffix: string } {
  const end = stored.lastIndexOf('\0');
  const escaped = stored.slice(base.length, end);
  // eslint-disable-next-line no-control-regex
  const key = escaped.replace(/\x01[\x01\x02]/g, (pair) => (pair === '\x01\x01' ? '\0' : '\x01'));
  return { key, suffix: stored.slice(end + 1) };
}

/** sorts after every suffix */
export const AFTER_SUFFIXES = '~';
const LAST_CHARACTER = '\u{10ffff}';

export interface ListQuery {
  readonly prefix: string;
  /** empty for none */
  readonly delimiter: string;
  /** the key or common prefix at which the previous page ended; empty for the first page */
  readonly marker: string;
  /** the maximum number of items and common prefixes together */
  readonly limit: number;
}

export interface Page<T> {
  readonly items: readonly T[];
  readonly prefixes: readonly string[];
  /** if more follows: the last key or common prefix of this page, and its item */
  readonly next?: { readonly marker: string; readonly item?: T | undefined } | undefined;
}

export interface ListSource<T> {
  /** the prefix of the bucket's entries */
  readonly base: string;
  /** @returns undefined for an entry that is not listed */
  readonly read: (entry: Entry, name: { key: string; suffix: string }) => T | undefined;
  /** continues among the marker's own entries, after this suffix */
  readonly afterSuffix?: string | undefined;
  /** entries to list before all others */
  readonly first?: readonly Entry[];
  /** whether `read` lists nothing but the first entry of each key */
  readonly isFirstOnly?: boolean;
}

/** Reads one page of a listing. It skips over common prefixes, so their size does not matter. */
export async function listPage<T>(
  store: RecordStore,
  source: ListSource<T>,
  query: ListQuery,
): Promise<Page<T>> {
  const { base, afterSuffix = AFTER_SUFFIXES, first = [] } = source;
  const page = new PageBuilder(source, query);
  const prefix = base + escapeKey(query.prefix);
  for (const entry of first) if (entry.key.startsWith(prefix)) page.add(entry);
  let after = query.marker === '' ? '' : entryKey(base, query.marker, afterSuffix);
  let limit = query.limit + 1;
  while (query.limit > 0 && !page.isFull) {
    const { entries, more } = await store.range(prefix, { after, limit });
    const needed = entries.filter((entry) => page.add(entry)).length;
    if (!more) break;
    after = page.skipFrom((entries.at(-1) as Entry).key);
    // read less if most entries were inside common prefixes, and more if they were not
    limit = Math.min(2 * needed + 1, Math.max(page.room + 1, BATCH_MIN), LIMITS.store_range_max);
  }
  return page.finish();
}

/** keeps a nearly full page from reading a long run of delete markers one by one */
const BATCH_MIN = 64;

class PageBuilder<T> {
  readonly #source: ListSource<T>;
  readonly #query: ListQuery;
  readonly #items: T[] = [];
  readonly #prefixes: string[] = [];
  #last: Page<T>['next'];
  /** whether an entry was found that did not fit */
  isFull = false;

  constructor(source: ListSource<T>, query: ListQuery) {
    this.#source = source;
    this.#query = query;
  }

  get room(): number {
    return this.#query.limit - this.#items.length - this.#prefixes.length;
  }

  /** @returns false if the entry could have been skipped */
  add(entry: Entry): boolean {
    const name = splitEntryKey(this.#source.base, entry.key);
    const prefix = this.#findCommonPrefix(name.key);
    if (this.isFull || this.#isListed(prefix)) return false;
    if (this.#source.isFirstOnly && name.suffix !== '') return false;
    const item = this.#source.read(entry, name);
    if (item === undefined) return true;
    if (this.room === 0) this.isFull = true;
    else if (prefix === undefined) this.#items.push(item);
    else this.#prefixes.push(prefix);
    if (!this.isFull) this.#last = prefix ? { marker: prefix } : { marker: name.key, item };
    return true;
  }

  /** The store key after which the next entry of interest may come. */
  skipFrom(stored: string): string {
    const { base, isFirstOnly } = this.#source;
    const { key } = splitEntryKey(base, stored);
    const prefix = this.#findCommonPrefix(key);
    const afterKey = isFirstOnly ? entryKey(base, key, AFTER_SUFFIXES) : stored;
    if (!this.#isListed(prefix)) return afterKey;
    const afterPrefix = base + escapeKey(prefix ?? '') + LAST_CHARACTER;
    return compareKeys(afterPrefix, afterKey) > 0 ? afterPrefix : afterKey;
  }

  finish(): Page<T> {
    const next = this.isFull ? this.#last : undefined;
    return { items: this.#items, prefixes: this.#prefixes, next };
  }

  #findCommonPrefix(key: string): string | undefined {
    const { prefix, delimiter } = this.#query;
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    return at < 0 ? undefined : key.slice(0, at + delimiter.length);
  }

  /** Whether this page or an earlier one has the common prefix. */
  #isListed(prefix: string | undefined): boolean {
    if (prefix === undefined) return false;
    return prefix === this.#prefixes.at(-1) || compareKeys(prefix, this.#query.marker) <= 0;
  }
}
