import type { EventEmitter } from 'node:events';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { ClusterId, HsmId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import type { HsmState } from '../protocol/keyspan/operator.js';
import { divideWrites } from '../store/conditional-commit.js';
import { KEYSPACE } from '../store/keyspace.js';
import { readAll } from '../store/scan.js';
import type { ClusterView } from './records/api-description.js';
import { listClusters } from './records/cluster-records.js';
import { freeEni, type Block, type Eni } from './records/eni-addresses.js';
import type { Repair } from './repair/key-copier.js';
import { RunningCluster, type RunningClusterOptions } from './running-cluster.js';
import type { ServedCluster } from './served-cluster.js';

export interface ClustersOptions extends Pick<
  RunningClusterOptions,
  | 'home'
  | 'store'
  | 'secrets'
  | 'log'
  | 'faults'
  | 'openBackup'
  | 'materialUses'
  | 'syncMs'
  | 'host'
  | 'steady'
  | 'waits'
> {
  readonly block: Block;
  /** clusters other than the default cluster that hold KMS keys */
  readonly regional?: ReadonlySet<string> | undefined;
  /** called when an HSM's state changes; the state is undefined if the HSM left the cluster */
  readonly changed: (cluster: ClusterId, hsm: HsmId, state: HsmState | undefined) => void;
  readonly repaired: (cluster: ClusterId, hsm: HsmId, repair: Repair) => void;
  /** see `MembershipOptions` */
  readonly membersChanged: (cluster: ClusterId) => Promise<void>;
}

/** The clusters that this daemon serves. */
export abstract class ClusterSet<C extends ServedCluster = ServedCluster> {
  readonly #running = new Map<ClusterId, C>();

  protected abstract build(id: ClusterId): Promise<C>;

  /** Opens all clusters in the store, without starting them. */
  protected async openAll(store: RunningClusterOptions['store']): Promise<this> {
    try {
      const ids = await listClusters(store);
      const opened = await Promise.allSettled(ids.map((id) => this.build(id)));
      // add them in the store's order
      for (const one of opened)
        if (one.status === 'fulfilled') this.#running.set(one.value.id, one.value);
      for (const one of opened) if (one.status === 'rejected') throw one.reason;
      return this;
    } catch (error) {
      await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Opens a cluster from its record. */
  async openCluster(id: ClusterId): Promise<C> {
    const cluster = await this.build(id);
    this.#running.set(id, cluster);
    return cluster;
  }

  get all(): C[] {
    return [...this.#running.values()];
  }

  /** The default cluster, which holds KMS keys, if there is one. */
  get own(): C | undefined {
    return this.all.find(({ record }) => record.origin === 'installation');
  }

  get(id: string): C | undefined {
    return this.#running.get(id as ClusterId);
  }

  /** Finds the cluster that an HSM belongs to. */
  withHsm(hsm: string): C | undefined {
    return this.all.find(({ members }) => members.some(({ id }) => id === hsm));
  }

  /** Stops running a cluster, and leaves its records as they are. */
  async close(id: ClusterId): Promise<void> {
    const cluster = this.#running.get(id);
    this.#running.delete(id);
    await cluster?.[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((cluster) => cluster[Symbol.asyncDispose]()));
  }
}

/** The clusters that this daemon runs and changes. */
export class Clusters extends ClusterSet<RunningCluster> {
  readonly #options: ClustersOptions;
  readonly #joinQueue = new KeyedQueue();

  private constructor(options: ClustersOptions) {
    super();
    this.#options = options;
  }

  static open(options: ClustersOptions): Promise<Clusters> {
    return new Clusters(options).openAll(options.store);
  }

  protected async build(id: ClusterId): Promise<RunningCluster> {
    const { block, regional, changed, repaired, membersChanged, ...common } = this.#options;
    return await RunningCluster.open(
      {
        ...common,
        holdsKmsKeys: regional?.has(id),
        changed: (hsm, state) => changed(id, hsm, state),
        repaired: (hsm, repair) => repaired(id, hsm, repair),
        membersChanged: () => membersChanged(id),
        joinQueue: this.#joinQueue,
        freeEni: () => {
          this.checkCapacity();
          return freeEni(block, this.takenEnis());
        },
      },
      id,
    );
  }

  /** The addresses of all HSMs. */
  takenEnis(): Eni[] {
    const records = this.all.flatMap(({ members }) => members.map(({ record }) => record));
    return records.map(({ eniIp: ip, eniPort: port }) => ({ ip, port }));
  }

  /**
   * @throws KeyspanError KeyspanRefused if `more` additional HSMs would exceed the installation's
   * limit
   */
  checkCapacity(more = 1): void {
    const max = LIMITS.hsms_per_installation_max;
    const running = this.all.reduce((sum, { members }) => sum + members.length, 0);
    if (running + more <= max) return;
    const bound = `hsms_per_installation_max, ${max}`;
    const message =
      'Each HSM runs as a process on this ' +
      `machine, and their limit has been reached (${bound}).`;
    throw new KeyspanError('KeyspanRefused', message);
  }

  /** Deletes a cluster, which must have no HSMs. */
  async erase(id: ClusterId): Promise<void> {
    const cluster = this.get(id);
    if (!cluster) return;
    if (cluster.members.length > 0) {
      throw new KeyspanError('KeyspanRefused', `${id} still has HSMs`, withKind('cluster-state'));
    }
    await this.close(id);
    await eraseRecords(this.#options.store, id);
  }
}

/**
 * Deletes everything stored about a cluster. The cluster record goes last, so that the deletion is
 * retried after a crash.
 */
async function eraseRecords(store: RunningClusterOptions['store'], id: ClusterId): Promise<void> {
  const prefixes = [
    KEYSPACE.ledger(id),
    KEYSPACE.hsms(id),
    KEYSPACE.removedHsms(id),
    KEYSPACE.hsmSecrets(id),
    KEYSPACE.userSecrets(id),
  ];
  const erase = async (keys: readonly string[]): Promise<void> => {
    const writes = keys.map((key) => ({ op: 'delete' as const, key }));
    for (const part of divideWrites(writes)) await store.commit(part);
  };
  for (const prefix of prefixes) {
    await erase((await readAll(store, prefix)).map(({ key }) => key));
  }
  await erase([KEYSPACE.userTable(id), KEYSPACE.resourceTags(id), KEYSPACE.cluster(id)]);
}

/** Builds the view of a cluster and its HSMs that descriptions are made from. */
export const toClusterView = ({ record, members, membership }: RunningCluster): ClusterView => ({
  record,
  members: membership.shown.list(members).map(({ member, state }) => ({
    record: member.record,
    state,
    isLeaving: member.isLeaving,
    isNew: member.isNew || (state === 'JOINING' && membership.shown.joining.has(member.id)),
    hasFailedCreation: member.hasFailedCreation,
  })),
});

/** What the endpoints need of the clusters to read and compute. */
export interface ServedClusters {
  readonly block: Block;
  /** those of the default cluster, or else the configured ones */
  readonly account: string;
  readonly region: string;
  readonly changes: EventEmitter<{
    /** an HSM changed its state, which is undefined if it left the cluster */
    hsm: [cluster: ClusterId, hsm: HsmId, state: HsmState | undefined];
    /** a cluster received its certificate */
    claimed: [cluster: ClusterId];
    /** CreateHsm added an HSM, which has no state yet */
    added: [];
  }>;
  readonly clusters: ClusterSet;
  readonly control: { present(): ServedCluster[] };
}
