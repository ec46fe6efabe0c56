import { isKeyspanError } from '../../core/errors.js';
import type { Connection } from './connection.js';
import { prefixRange, ROOT } from './layout.js';

/**
 * Deletes etcd's history before a revision, unless etcd has other tenants. A compaction would
 * delete their history too, so it is then left to etcd's operator.
 */
export async function compactIfAlone(connection: Connection, revision: number): Promise<void> {
  if (await hasOtherTenants(connection)) return;
  try {
    await connection.call('Compact', { revision });
  } catch (error) {
    // another daemon was first
    if (!isKeyspanError(error, 'StoreCompacted')) throw error;
  }
}

async function hasOtherTenants(connection: Connection): Promise<boolean> {
  const own = prefixRange(Buffer.from(ROOT));
  // as the end of a range, a zero byte means that there is no end
  const before = { key: Buffer.of(0), rangeEnd: own.key };
  const after = { key: own.rangeEnd, rangeEnd: Buffer.of(0) };
  const success = [before, after].map((keys) => ({ range: { ...keys, limit: 1, keysOnly: true } }));
  const { responses } = await connection.call('Txn', { compare: [], success });
  return responses.some(({ range }) => range?.kvs.length !== 0);
}
