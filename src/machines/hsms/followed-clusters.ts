import { ClusterSet, type ClustersOptions } from '../../cluster/clusters.js';
import type { ClusterRecord } from '../../cluster/records/cluster.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { SharedRead } from '../../core/tasks/shared-read.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { WatchCache } from '../../store/watch-cache.js';
import { LEADER_VIEW, type LeaderView } from '../records/records.js';
import type { ClusterCatalog } from './cluster-catalog.js';
import { FollowerCluster, type FollowerOptions } from './follower-cluster.js';

export interface FollowedClustersOptions
  extends
    FollowerOptions,
    Pick<ClustersOptions, 'store' | 'secrets' | 'log' | 'regional' | 'changed'> {
  readonly catalog: ClusterCatalog;
  /** called when a cluster's certificate changes */
  readonly claimed: (cluster: ClusterId) => void;
}

/** The clusters as a follower uses them. They follow the records and the leader's views. */
export class FollowedClusters extends ClusterSet<FollowerCluster> {
  readonly #options: FollowedClustersOptions;
  readonly #following = new SharedRead<void>();
  #views: WatchCache<LeaderView> | undefined;
  /** the work that changes have started */
  #pending: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  private constructor(options: FollowedClustersOptions) {
    super();
    this.#options = options;
  }

  static async open(options: FollowedClustersOptions): Promise<FollowedClusters> {
    const { store, catalog } = options;
    const followed = await new FollowedClusters(options).openAll(store);
    followed.#views = await WatchCache.open(store, KEYSPACE.machineViews, LEADER_VIEW.decode, {
      onChange: () => followed.applyViews(),
    });
    catalog.on('change', () => followed.#followLater());
    return followed;
  }

  protected build(id: ClusterId): Promise<FollowerCluster> {
    const { regional, changed, ...common } = this.#options;
    const holdsKmsKeys = regional?.has(id);
    return FollowerCluster.open({ ...common, holdsKmsKeys, changed: changed.bind(null, id) }, id);
  }

  async start(): Promise<void> {
    await Promise.all(this.all.map((cluster) => cluster.start()));
    this.applyViews();
    this.#followLater();
    await this.idle();
  }

  /** Resolves once the changes that the caches show have been applied. */
  async idle(): Promise<void> {
    // the catalog announces its changes in the next turn of the event loop
    await new Promise(setImmediate);
    await this.#pending;
  }

  #track(work: Promise<unknown>, retry?: () => void): void {
    const settled = work.catch((error: unknown) => {
      if (this.#isClosed) return;
      this.#options.log.warn({ err: error }, 'a change of a cluster could not be followed');
      if (retry) setTimeout(retry, LIMITS.peer_ping_interval_ms).unref();
    });
    this.#pending = Promise.all([this.#pending, settled]).then(() => undefined);
  }

  #followLater(): void {
    if (this.#isClosed) return;
    this.#track(
      this.#following.run(() => this.#follow()),
      () => this.#followLater(),
    );
  }

  async #follow(): Promise<void> {
    const { catalog } = this.#options;
    for (const { id } of catalog.clusters) {
      if (!this.get(id)) await (await this.openCluster(id)).start();
    }
    // a cluster that was just opened has read its records from the store, which may be ahead
    await Promise.all(this.all.map(({ openedAt }) => catalog.waitFor(openedAt)));
    const records = new Map(catalog.clusters.map((record) => [record.id, record]));
    const gone = this.all.filter(({ id }) => !records.has(id));
    for (const record of records.values()) this.#followRecord(record);
    this.applyViews();
    await Promise.all(gone.map(({ id }) => this.close(id)));
  }

  #followRecord(record: ClusterRecord): void {
    const { catalog, claimed } = this.#options;
    const cluster = this.get(record.id);
    const isClaimed = cluster?.record.certificate !== record.certificate;
    cluster?.follow(record, catalog.hsms(record.id));
    if (isClaimed) claimed(record.id);
  }

  /** Applies the views at once, because a revocation may depend on them. It does not throw. */
  applyViews(): void {
    for (const cluster of this.all) {
      // while a cache is being read again, no HSM is trusted
      const view = tryOr(
        () => this.#views?.get(KEYSPACE.machineView(cluster.id))?.value,
        undefined,
      );
      const users = cluster.applyView(view);
      if (users.length > 0) this.#reloadUsers(cluster, users);
    }
  }

  #reloadUsers(cluster: FollowerCluster, names: readonly (string | undefined)[]): void {
    if (this.#isClosed || this.get(cluster.id) !== cluster) return;
    const reload = async (): Promise<void> => {
      await cluster.users.reload(names);
      // the leader repeats a key store's password on an HSM that missed it, after its return
      if (!names.includes(USERS.kms)) return;
      for (const member of cluster.members) cluster.logins.attachLate(member);
    };
    this.#track(reload(), () => this.#reloadUsers(cluster, names));
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#views?.[Symbol.asyncDispose]();
    await super[Symbol.asyncDispose]();
  }
}
