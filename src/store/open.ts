import type { EtcdOptions } from './etcd/etcd-store.js';
import { MemoryStore, type StoreContent } from './memory.js';
import { SqliteStore } from './sqlite/sqlite.js';
import type { Store } from './store.js';

export type StoreOptions =
  | { readonly kind: 'memory'; readonly content?: StoreContent | undefined }
  | { readonly kind: 'sqlite'; readonly directory: string }
  | ({ readonly kind: 'etcd' } & EtcdOptions);

/** @throws StoreInUse, StoreVersion, StoreCorrupt, StoreFailed, StoreUnavailable, KeyspanConfig */
export async function openStore(options: StoreOptions): Promise<Store> {
  if (options.kind === 'memory') return MemoryStore.open(options);
  if (options.kind === 'sqlite') return SqliteStore.open(options.directory);
  // loaded lazily, because gRPC takes longer to load than the rest of the store
  return (await import('./etcd/etcd-store.js')).EtcdStore.open(options);
}
