import { KEYSPACE } from './keyspace.js';
import type { StoreReader } from './store.js';

/** A revision that includes every commit that was acknowledged, to anyone, before this call. */
export async function currentRevision(store: Pick<StoreReader, 'range'>): Promise<number> {
  return (await store.range(KEYSPACE.schema, { limit: 1 })).revision;
}
