import { Clusters, type ClustersOptions } from '../../cluster/clusters.js';
import type { ClusterRecord } from '../../cluster/records/cluster.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { ClusterFollower } from '../../cluster/following.js';
import type { HsmHost } from '../../cluster/startup/hsm-host.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { SharedRead } from '../../core/tasks/shared-read.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { WatchCache } from '../../store/watch-cache.js';
import { CUT_OFF, type ReadLease } from '../leases/read-lease.js';
import { CLUSTER_VIEW, type ClusterView } from '../records/records.js';
import type { Roster } from '../records/roster.js';
import type { ClusterCatalog } from './cluster-catalog.js';
import { FollowingLink } from './following-link.js';
import { ForwardedObjects, type Forwarding } from './forwarded-objects.js';
import { forwardTokens } from './forwarded-tokens.js';
import { forwardUserChange, SYNC_LOCK } from './forwarded-users.js';
import type { HsmAccess } from './hsm-access.js';
import { isUserObject } from './view-publisher.js';

export interface FollowedClustersOptions
  extends
    Forwarding,
    Pick<ClustersOptions, 'home' | 'store' | 'secrets' | 'log' | 'block' | 'regional' | 'changed'> {
  readonly catalog: ClusterCatalog;
  readonly roster: Roster;
  readonly access: HsmAccess;
  readonly lease: ReadLease;
  /** called when a cluster's certificate changes */
  readonly claimed: (cluster: ClusterId) => void;
}

export const onlyOnLeader = (): never => {
  throw new KeyspanError('KeyspanRefused', 'Only the leader does this.');
};

/** The clusters as a follower uses them. They follow the records and the leader's views. */
export class FollowedClusters implements AsyncDisposable {
  clusters!: Clusters;
  readonly #options: FollowedClustersOptions;
  readonly #following = new SharedRead<void>();
  #views!: WatchCache<ClusterView>;
  /** the last view that each cluster has applied */
  readonly #applied = new WeakMap<RunningCluster, ClusterView>();
  /** the work that changes have started */
  #pending: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  private constructor(options: FollowedClustersOptions) {
    this.#options = options;
  }

  static async open(options: FollowedClustersOptions): Promise<FollowedClusters> {
    const followed = new FollowedClusters(options);
    await followed.#open();
    return followed;
  }

  async #open(): Promise<void> {
    const { home, store, secrets, log, block, regional, changed, catalog } = this.#options;
    const unused = {
      repaired: onlyOnLeader,
      membersChanged: onlyOnLeader,
      openBackup: onlyOnLeader,
    };
    const roles = { host: this.#createHost(), follower: this.#createFollower(), faults: false };
    const parts = { home, store, secrets, log, block, regional, changed };
    this.clusters = await Clusters.open({ ...parts, ...roles, ...unused });
    const onChange = (): void => this.applyViews();
    this.#views = await WatchCache.open(store, KEYSPACE.machineViews, CLUSTER_VIEW.decode, {
      onChange,
    });
    catalog.on('change', () => this.#followLater());
  }

  async start(): Promise<void> {
    await Promise.all(this.clusters.all.map((cluster) => cluster.start()));
    this.applyViews();
    this.#followLater();
    await this.idle();
  }

  #createHost(): HsmHost {
    const { access, roster, lease } = this.#options;
    return {
      supervise: (hsm) => new FollowingLink({ hsm, access, roster, term: 0 }, lease),
      killLeftover: () => Promise.resolve(),
      erase: () => Promise.resolve(false),
    };
  }

  #createFollower(): ClusterFollower {
    const { leader, lease } = this.#options;
    const soon = (): number => deadlineIn(LIMITS.peer_call_timeout_ms);
    return {
      createObjects: (options) => new ForwardedObjects(options, this.#options),
      changeTokens: (cluster) => forwardTokens(cluster, this.#options),
      changeUser: (cluster, request) => forwardUserChange(leader, { ...request, cluster }),
      syncLock: (cluster, username) =>
        leader.call(SYNC_LOCK, { cluster, username }, soon()).catch(() => undefined),
      requireCurrent: () => {
        if (!lease.isHeld) throw new KeyspanError('VaultUnavailable', CUT_OFF);
      },
    };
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
    const { clusters } = this;
    for (const { id } of catalog.clusters) {
      if (!clusters.get(id)) await (await clusters.openCluster(id)).start();
    }
    // a cluster that was just opened has read its records from the store, which may be ahead
    await Promise.all(clusters.all.map(({ openedAt }) => catalog.waitFor(openedAt)));
    const records = new Map(catalog.clusters.map((record) => [record.id, record]));
    const gone = clusters.all.filter(({ id }) => !records.has(id));
    for (const record of records.values()) this.#followRecord(record);
    this.applyViews();
    await Promise.all(gone.map(({ id }) => clusters.close(id)));
  }

  #followRecord(record: ClusterRecord): void {
    const { catalog, claimed } = this.#options;
    const cluster = this.clusters.get(record.id);
    const isClaimed = cluster?.record.certificate !== record.certificate;
    cluster?.follow(record, catalog.hsms(record.id));
    if (isClaimed) claimed(record.id);
  }

  /** Applies the views at once, because a revocation may depend on them. It does not throw. */
  applyViews(): void {
    for (const cluster of this.clusters.all) {
      // while a cache is being read again, no HSM is trusted
      const view = tryOr(() => this.#views.get(KEYSPACE.machineView(cluster.id))?.value, undefined);
      if (view) this.#applyChanges(cluster, view);
      for (const { id, supervisor } of cluster.members) {
        (supervisor as FollowingLink).follow(view?.hsms[id]);
      }
    }
  }

  #applyChanges(cluster: RunningCluster, view: ClusterView): void {
    const before = this.#applied.get(cluster);
    if (before === view) return;
    this.#applied.set(cluster, view);
    const missing = Object.entries(view.hsms).map(
      ([id, hsm]) => [id as HsmId, hsm.missing as HsmKeyId[]] as const,
    );
    cluster.missingCopies.replace(missing);
    cluster.mtls.adopt(view.mtls);
    if (!before) return;
    const isNext = before.term === view.term && before.serial + 1 === view.serial;
    const keys = isNext ? (view.changedKeys as HsmKeyId[]) : listUserObjects(cluster);
    (cluster.objects as ForwardedObjects).settled(keys);
    const users = Object.entries(view.changedUsers);
    for (const [name, endsLogins] of users) if (endsLogins) cluster.logins.end(name);
    const names = users.map(([name]) => name || undefined);
    // an HSM that has caught up no longer lacks the changes that the table of users listed for it
    const hasCaughtUp = Object.entries(view.hsms).some(
      ([id, { isCurrent }]) => isCurrent && before.hsms[id]?.isCurrent === false,
    );
    if (!isNext || hasCaughtUp) names.push(undefined);
    if (names.length > 0) this.#reloadUsers(cluster, names);
  }

  #reloadUsers(cluster: RunningCluster, names: readonly (string | undefined)[]): void {
    if (this.#isClosed || this.clusters.get(cluster.id) !== cluster) return;
    const reload = async (): Promise<void> => {
      await cluster.users.reload(names);
      // the leader repeats a key store's password on an HSM that missed it, after its return
      if (!names.includes(USERS.kms)) return;
      for (const member of cluster.members) cluster.logins.attachLate(member);
    };
    this.#track(reload(), () => this.#reloadUsers(cluster, names));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#views[Symbol.asyncDispose]();
    await this.clusters[Symbol.asyncDispose]();
  }
}

function listUserObjects(cluster: RunningCluster): HsmKeyId[] {
  return tryOr(
    () => [...cluster.ledger.all().keys()].filter((id) => isUserObject(cluster, id)),
    [],
  );
}
