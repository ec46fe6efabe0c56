import { LIMITS } from '../../core/limits.js';
import type { Connection } from './connection.js';
import { prefixRange, successor, type Layout } from './layout.js';
import type { KeyValue } from './protocol.js';

/** Reads all records of an installation as they were at one of etcd's revisions. */
export async function readRecords(
  connection: Connection,
  layout: Layout,
  revision: number,
): Promise<KeyValue[]> {
  const all = prefixRange(layout.record(''));
  const found: KeyValue[] = [];
  for (let { key } = all; ;) {
    const request = { ...all, key, revision, limit: LIMITS.store_range_max };
    const { kvs, more } = await connection.call('Range', request);
    found.push(...kvs);
    const last = kvs.at(-1);
    if (!more || !last) return found;
    key = successor(last.key);
  }
}
