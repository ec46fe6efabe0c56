// How an HSM's lists are cut into pages and read again (src/hsm/DESIGN.md, "Lists").
import { CborWriter } from '../../core/cbor/encode.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';

/** A part of a sorted list. */
export interface Page<T> {
  readonly items: readonly T[];
  readonly more: boolean;
}

/** A page with the position after which the next one starts. */
interface PositionedPage<T> extends Page<T> {
  readonly last: string | undefined;
}

/** The share of a frame that a page may fill. Its items grow when a client gets them as JSON. */
const SHARE_OF_FRAME = 0.5;

const writer = new CborWriter();

/** Takes as many items as `limit` and the size of a frame allow, but at least one. */
export function takePage<T>(list: Iterable<T>, limit: number): Page<T> {
  const items: T[] = [];
  let room = SHARE_OF_FRAME * LIMITS.frame_size_max_bytes;
  for (const item of list) {
    room -= writer.write(item);
    if (items.length === limit || (room < 0 && items.length > 0)) return { items, more: true };
    items.push(item);
  }
  return { items, more: false };
}

/**
 * Reads a list to its end.
 * @throws KeyspanError HsmProtocol if a page announces more, but does not advance
 */
export async function readAllPages<T>(
  readPage: (after: string | undefined) => Promise<PositionedPage<T>>,
): Promise<T[]> {
  const all: T[] = [];
  let after: string | undefined;
  for (;;) {
    const { items, more, last } = await readPage(after);
    all.push(...items);
    if (!more) return all;
    if (!last || last === after) throw new KeyspanError('HsmProtocol', 'a list does not advance');
    after = last;
  }
}

/**
 * Cuts the pages of several HSMs at the earliest end of a page that has more, because what follows
 * on that HSM is unknown.
 */
export function alignPages<T>(pages: readonly Page<T>[], getPosition: (item: T) => string): T[][] {
  const ends = pages.flatMap(({ items, more }) => (more ? items.slice(-1).map(getPosition) : []));
  const [end] = ends.sort();
  return pages.map(({ items }) => items.filter((item) => !end || getPosition(item) <= end));
}
