import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { isClusterId, type BackupId, type ClusterId, type HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { prepareClaim, type Claim } from './claiming.js';
import {
  dueAt,
  findPendingRollback,
  isActivated,
  listClusterSteps,
  shownState,
} from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { Member } from '../records/member.js';
import type { RunningCluster } from '../running-cluster.js';
import { createCluster, type NewClusterRequest } from './create-cluster.js';
import { createHsm } from './create-hsm.js';
import { checkClusterDeletion, checkHsmDeletion } from './deletion-rules.js';
import { removeHsmWhenDue } from './hsm-removal.js';
import type { ControlPlaneOptions, CreationContext } from './options.js';
import { initializeCluster } from './initialization.js';
import { keepDeletedCluster, listDeletedClusters } from '../records/deleted-clusters.js';
import { changeHsmType } from './migration.js';
import { unknownCluster } from './refusals.js';
import { finishRollback } from './rollback.js';
import { waitForOutcome, type SlowStep } from '../../core/tasks/required-waits.js';
import { listHsmSteps } from './hsm-steps.js';
import { readSourceBackup, withBackup } from './source-backup.js';

/** Manages the lifecycle of clusters and HSMs for the CloudHSM API. */
export class ControlPlane implements AsyncDisposable {
  readonly #options: CreationContext;
  readonly #closing = new AbortController();
  /** removals and rollbacks that are in progress */
  readonly #work = new Map<string, Promise<void>>();
  /** serializes changes that check quotas */
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.changes_waiting_max,
    refusal: 'ThrottlingException',
  });

  constructor(options: ControlPlaneOptions) {
    this.#options = { ...options, listPresent: () => this.present() };
    for (const cluster of options.clusters.all) {
      this.#beginRollback(cluster);
      for (const { id, record } of cluster.members) {
        if (record.leaveMs !== null) this.#beginRemoval(cluster, id);
      }
    }
  }

  /**
   * Called when an HSM becomes active. For the first HSM of a caller-created cluster, prepares the
   * CSR and certificates needed to claim it.
   */
  hsmActive(id: ClusterId): void {
    const cluster = this.#options.clusters.get(id);
    if (!cluster || cluster.record.origin === 'installation') return;
    if (cluster.record.ceremony ?? cluster.record.certificate) return;
    this.#begin(`claim ${id}`, () =>
      prepareClaim(cluster, this.#options.secrets).catch((error: unknown) => {
        // if the HSM has been deleted meanwhile, the next one begins again
        if (cluster.members.some(({ record }) => record.leaveMs === null)) throw error;
      }),
    );
  }

  /** For a cluster with an active HSM, waits until the CSR is ready, if the cluster needs one. */
  async waitForCsr(id: ClusterId): Promise<void> {
    this.hsmActive(id);
    await this.#work.get(`claim ${id}`);
  }

  /**
   * Initializes a cluster with the operator's certificates.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  async initialize(cluster: RunningCluster, signed: Claim): Promise<void> {
    await initializeCluster(cluster, signed, this.#options);
    this.#options.claimed(cluster.id);
  }

  /**
   * Called once a cluster's admin has set a password. The API shows the cluster as active after a
   * delay.
   */
  async activated(id: ClusterId): Promise<void> {
    const { steady, timeScale } = this.#options;
    const cluster = this.find(id);
    const dueMs = dueAt('activate', steady(), timeScale);
    await cluster.changeRecord((now) =>
      isActivated(now) ? now : { ...now, state: 'ACTIVE', dueMs },
    );
    this.#options.jobs.request(id);
  }

  /**
   * Finds a cluster by id. Without an id, returns the default cluster, or else the only
   * cluster.
   * @throws KeyspanError KeyspanUsage
   */
  find(id: string | undefined): RunningCluster {
    const present = this.present();
    const { own } = this.#options.clusters;
    const found = id === undefined ? own : present.find((cluster) => cluster.id === id);
    if (found) return found;
    if (id !== undefined)
      throw new KeyspanError(
        'KeyspanUsage',
        `there is no cluster ${id}`,
        withKind('unknown-cluster'),
      );
    const [only] = present;
    if (only && present.length === 1) return only;
    if (present.length === 0) {
      throw new KeyspanError('KeyspanUsage', 'there is no cluster', withKind('unknown-cluster'));
    }
    throw new KeyspanError('KeyspanUsage', 'there are several clusters; name the cluster to use');
  }

  /** Lists the clusters that have not been deleted. */
  present(): RunningCluster[] {
    const nowMs = this.#options.steady();
    return this.#options.clusters.all.filter((cluster) => {
      if (shownState(cluster.record, nowMs) !== 'DELETED') return true;
      this.#begin(cluster.id, () => this.#erase(cluster));
      return false;
    });
  }

  /** Lists the steps that some clusters and their HSMs have in progress. */
  listSlowSteps(isWanted: (record: ClusterRecord) => boolean): SlowStep[] {
    const { steady } = this.#options;
    return this.present()
      .filter(({ record }) => isWanted(record))
      .flatMap((cluster) => [
        ...listClusterSteps(cluster, steady),
        ...listHsmSteps(cluster, steady, (id) => this.#work.get(id)),
      ]);
  }

  /** Waits until the clusters that count as deleted are erased, with their security groups. */
  async finishDeletions(): Promise<void> {
    this.present();
    await Promise.all([...this.#work].flatMap(([id, work]) => (isClusterId(id) ? work : [])));
  }

  /** Lists the deleted clusters that the API still shows. */
  async deleted(): Promise<ClusterRecord[]> {
    await this.finishDeletions();
    return await listDeletedClusters(this.#options.store, this.#options.steady());
  }

  /** The cluster's record goes last, so that the next daemon finishes an interrupted deletion. */
  async #erase({ id, record }: RunningCluster): Promise<void> {
    const { placement, clusters, backups, store } = this.#options;
    await backups.extendRetention(id, record.retentionDays);
    await keepDeletedCluster(store, record);
    await (await placement()).release(record);
    await clusters.erase(id);
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException */
  create(wanted: NewClusterRequest): Promise<RunningCluster> {
    const create = (source?: BackupRecord): Promise<RunningCluster> =>
      createCluster({ ...wanted, source }, this.#options);
    // only once the cluster exists does it protect its backup from being deleted
    return this.#turns.run(() =>
      wanted.source ? withBackup(this.#options.backups, wanted.source.id, create) : create(),
    );
  }

  /**
   * Creates an HSM, which starts in the background.
   * @param ip the requested address
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  createHsm(cluster: RunningCluster, az: string, ip?: string): Promise<Member> {
    return this.#takeTurn(cluster, () => createHsm(cluster, { az, ip }, this.#options));
  }

  /**
   * Schedules the deletion of an HSM, which is delayed to imitate AWS.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  deleteHsm(cluster: RunningCluster, member: Member): Promise<void> {
    return this.#takeTurn(cluster, () => this.#deleteHsm(cluster, member));
  }

  async #deleteHsm(cluster: RunningCluster, member: Member): Promise<void> {
    const { steady, timeScale } = this.#options;
    const { id } = member;
    checkHsmDeletion(cluster, member, steady());
    const leaveMs = dueAt('deleteHsm', steady(), timeScale);
    member.record = await cluster.clusterRecords.changeHsm(id, (hsm) => ({
      ...hsm,
      removalRefusal: undefined,
      leaveMs,
    }));
    this.#beginRemoval(cluster, id);
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException while the cluster has HSMs */
  delete(cluster: RunningCluster): Promise<void> {
    return this.#takeTurn(cluster, () => this.#delete(cluster));
  }

  async #delete(cluster: RunningCluster): Promise<void> {
    const { steady, timeScale } = this.#options;
    checkClusterDeletion(cluster);
    const dueMs = dueAt('deleteCluster', steady(), timeScale);
    await cluster.changeRecord((now) => ({ ...now, state: 'DELETE_IN_PROGRESS', dueMs }));
  }

  /** Sets the retention policy for backups. */
  async setRetention(cluster: RunningCluster, retentionDays: number): Promise<void> {
    await cluster.changeRecord((record) => ({ ...record, retentionDays }));
  }

  /** See `changeHsmType`. */
  async changeType(cluster: RunningCluster, hsmType: string): Promise<void> {
    const checkBackup = (id: BackupId) => readSourceBackup(this.#options.backups, id);
    const options = { ...this.#options, checkBackup };
    await this.#takeTurn(cluster, () => changeHsmType(cluster, hsmType, options));
    this.#beginRollback(cluster);
    // without a time scale, the next request should see the result, unless that takes long
    const rollback = this.#work.get(`rollback ${cluster.id}`) ?? Promise.resolve();
    await waitForOutcome(rollback);
  }

  /** @throws KeyspanError CloudHsmResourceNotFoundException if it is deleted during the wait */
  #takeTurn<T>(cluster: RunningCluster, change: () => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      if (!this.present().includes(cluster))
        throw unknownCluster(cluster.id, cluster.record.region);
      return await change();
    });
  }

  #beginRollback(cluster: RunningCluster): void {
    if (!findPendingRollback(cluster.record)) return;
    const { signal } = this.#closing;
    this.#begin(`rollback ${cluster.id}`, () =>
      finishRollback(cluster, { ...this.#options, signal }),
    );
  }

  #beginRemoval(cluster: RunningCluster, id: HsmId): void {
    const { signal } = this.#closing;
    this.#begin(id, () => removeHsmWhenDue(cluster, id, { ...this.#options, signal }));
  }

  #begin(id: string, work: () => Promise<void>): void {
    if (this.#work.has(id) || this.#closing.signal.aborted) return;
    const running = work()
      .catch((error: unknown) => this.#options.log.error({ err: error, id }, 'a step failed'))
      .finally(() => this.#work.delete(id));
    this.#work.set(id, running);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#turns.drain(), ...this.#work.values()]);
  }
}
