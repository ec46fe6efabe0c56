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

/** The message that has to carry a page. */
interface Carrier {
  readonly maxBytes: number;
  readonly measure: (item: unknown) => number;
}

/** Room for what surrounds the items, such as the request's id and the total. */
const ENVELOPE_BYTES = 512;

const writer = new CborWriter();

const inFrame = (): Carrier => ({
  maxBytes: LIMITS.frame_size_max_bytes,
  measure: (item) => writer.write(item),
});

/** A key can be ten times larger in a client's JSON than in an HSM's frame. */
export const inClientAnswer = (): Carrier => ({
  maxBytes: LIMITS.client_answer_max_bytes,
  measure: (item) => Buffer.byteLength(`${JSON.stringify(item)},`),
});

/** Takes as many items as `limit` and the size of the message allow, but at least one. */
export function takePage<T>(list: Iterable<T>, limit: number, carrier = inFrame()): Page<T> {
  const items: T[] = [];
  let room = carrier.maxBytes - ENVELOPE_BYTES;
  for (const item of list) {
    room -= carrier.measure(item);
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
