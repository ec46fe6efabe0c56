import { EventEmitter } from 'node:events';
import {
  decodeCluster,
  decodeHsm,
  type ClusterRecord,
  type HsmRecord,
} from '../../cluster/records/cluster.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterId } from '../../core/ids.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry, StoreReader } from '../../store/store.js';
import { WatchCache } from '../../store/watch-cache.js';

/** The records of all clusters and HSMs, as the leader changes them. */
export class ClusterCatalog extends EventEmitter<{ change: [] }> implements AsyncDisposable {
  #clusters!: WatchCache<ClusterRecord>;
  #hsms!: WatchCache<HsmRecord>;
  #placements!: WatchCache<Entry>;

  static async open(store: StoreReader): Promise<ClusterCatalog> {
    const catalog = new ClusterCatalog();
    const watch = <T>(prefix: string, decode: (entry: Entry) => T): Promise<WatchCache<T>> =>
      // deferred, so that the other caches have applied the same commit
      WatchCache.open(store, prefix, decode, { onChange: () => catalog.#announce() });
    [catalog.#clusters, catalog.#hsms, catalog.#placements] = await Promise.all([
      watch(KEYSPACE.clusters, ({ value }) => decodeCluster(value)),
      watch(KEYSPACE.allHsms, ({ value }) => decodeHsm(value)),
      watch(KEYSPACE.machineHsms, (entry) => entry),
    ]);
    return catalog;
  }

  #announce(): void {
    setImmediate(() => this.emit('change'));
  }

  get clusters(): ClusterRecord[] {
    return this.#clusters.entries().map(({ value }) => value);
  }

  hsms(cluster: ClusterId): HsmRecord[] {
    return this.#hsms.entries(KEYSPACE.hsms(cluster)).map(({ value }) => value);
  }

  async waitFor(revision: number): Promise<void> {
    const shown = Promise.all([this.#clusters.waitFor(revision), this.#hsms.waitFor(revision)]);
    await within(shown, deadlineIn(LIMITS.request_timeout_ms), 'reading the list of clusters');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.removeAllListeners();
    const caches = [this.#clusters, this.#hsms, this.#placements];
    await Promise.all(caches.map((cache) => cache[Symbol.asyncDispose]()));
  }
}
