import { assert } from '../core/assert.js';
import { joinParts, type CommitPart, type Compare, type Write } from '../core/commit.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Entry, WatchEvent } from './store.js';

const LONE_SURROGATE = /\p{Surrogate}/u;

/**
 * Checks a prefix, which may be empty.
 * @throws StoreTooLarge
 */
export function checkPrefix(prefix: string): void {
  assert(!LONE_SURROGATE.test(prefix), 'a key is well-formed Unicode');
  if (Buffer.byteLength(prefix) <= LIMITS.store_key_max_bytes) return;
  throw new KeyspanError('StoreTooLarge', `A key is longer than ${LIMITS.store_key_max_bytes} B.`);
}

/** @throws StoreTooLarge */
export function checkKey(key: string): void {
  assert(key !== '', 'a key is not empty');
  checkPrefix(key);
}

function checkCount(count: number, what: string, max: number): void {
  if (count <= max) return;
  throw new KeyspanError(
    'StoreTooLarge',
    `A commit has ${count} ${what}; at most ${max} are allowed.`,
  );
}

function countBytes({ compares, writes }: CommitPart): number {
  let bytes = 0;
  for (const { key } of compares) bytes += Buffer.byteLength(key);
  for (const write of writes) {
    bytes += Buffer.byteLength(write.key) + (write.op === 'put' ? write.value.length : 0);
  }
  return bytes;
}

/**
 * Joins as many of the first parts as fit into one commit, and at least one.
 * @param spare the number of small compares and writes that the caller will add
 */
export function fillCommit(
  parts: Iterable<CommitPart>,
  spare = 0,
): { part: CommitPart; count: number } {
  const taken: CommitPart[] = [];
  let [compares, writes, bytes] = [spare, spare, spare * LIMITS.store_key_max_bytes];
  for (const part of parts) {
    compares += part.compares.length;
    writes += part.writes.length;
    bytes += countBytes(part);
    const isTooMany = Math.max(compares, writes) > LIMITS.store_commit_writes_max;
    if (taken.length > 0 && (isTooMany || bytes > LIMITS.store_commit_max_bytes)) break;
    taken.push(part);
  }
  return { part: joinParts(...taken), count: taken.length };
}

/** Divides writes that need not be atomic into commits. */
export function* divideWrites(writes: readonly Write[]): Iterable<CommitPart> {
  for (let at = 0; at < writes.length;) {
    const next = writes.slice(at, at + LIMITS.store_commit_writes_max);
    const { part, count } = fillCommit(next.map((write) => ({ compares: [], writes: [write] })));
    yield part;
    at += count;
  }
}

/**
 * Checks everything about a commit that does not depend on the content of the store.
 * @throws StoreTooLarge, or StoreConflict if the `onlyIf` of a compare is false
 */
export function checkPart(part: CommitPart): void {
  const max = part.isBulk ? LIMITS.store_bulk_writes_max : LIMITS.store_commit_writes_max;
  checkCount(part.compares.length, 'compares', max);
  checkCount(part.writes.length, 'writes', max);
  if (!part.isBulk) checkCount(countBytes(part), 'bytes', LIMITS.store_commit_max_bytes);
  for (const compare of part.compares) checkKey(compare.key);
  const written = new Set<string>();
  for (const write of part.writes) {
    checkKey(write.key);
    assert(!written.has(write.key), 'a commit writes each key once');
    written.add(write.key);
    if (write.op === 'put' && write.value.length > LIMITS.store_value_max_bytes) {
      throw new KeyspanError(
        'StoreTooLarge',
        `A value has ${write.value.length} B; at most ${LIMITS.store_value_max_bytes} are allowed.`,
      );
    }
  }
  if (part.compares.some(({ onlyIf }) => onlyIf?.() === false)) {
    throw new KeyspanError('StoreConflict');
  }
}

/** The current entries of a store, as a commit reads and changes them. */
export interface EntryTable {
  find(key: string): Pick<Entry, 'createRevision' | 'modRevision'> | undefined;
  put(entry: Entry): void;
  delete(key: string): void;
}

const holds = (table: EntryTable, compare: Compare): boolean =>
  (table.find(compare.key)?.modRevision ?? null) === compare.modRevision;

const hasLease = (write: Write): boolean => write.op === 'put' && write.lease !== undefined;

/**
 * Applies the writes of a checked commit if all its compares hold. The embedded stores use it.
 * @param revision the revision of the commit, if it changes anything
 * @returns what changed
 * @throws StoreFenced, or StoreConflict if a compare fails; nothing is written then
 */
export function applyPart(table: EntryTable, part: CommitPart, revision: number): WatchEvent[] {
  if (part.fence && !holds(table, part.fence)) throw new KeyspanError('StoreFenced');
  if (!part.compares.every((one) => holds(table, one))) throw new KeyspanError('StoreConflict');
  assert(!part.writes.some(hasLease), 'only a shared store has sessions');
  const events: WatchEvent[] = [];
  for (const write of part.writes) {
    const before = table.find(write.key);
    if (write.op === 'delete') {
      if (!before) continue;
      table.delete(write.key);
      events.push({ type: 'delete', key: write.key });
      continue;
    }
    const entry: Entry = {
      key: write.key,
      value: write.value,
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
    };
    table.put(entry);
    events.push({ type: 'put', key: write.key, entry });
  }
  return events;
}
