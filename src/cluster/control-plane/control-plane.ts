import type { SimulatedTime } from '../../core/clock.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import {
  isClusterId,
  newClusterId,
  type BackupId,
  type ClusterId,
  type HsmId,
} from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import type { Logger } from '../../core/logs/log.js';
import { retryOnConflict } from '../../store/change.js';
import type { Store } from '../../store/store.js';
import { shownBackupState, type BackupRecord } from '../backups/backup-record.js';
import { KMS_PURPOSE } from '../keys/key-ledger.js';
import type { BackupJobs } from './backup-jobs.js';
import type { Backups } from '../backups/backups.js';
import { claim, prepareClaim, type Claim } from './claiming.js';
import {
  dueAt,
  findPendingRollback,
  HSM1,
  isActivated,
  listClusterSteps,
  shownState,
} from '../records/cluster-states.js';
import type { Clusters } from '../clusters.js';
import type { ClusterRecord } from '../records/cluster.js';
import { createCallerCluster, createFromBackup } from './cluster-creation.js';
import type { Member } from '../records/member.js';
import { newHsm, type NewHsm } from '../repair/membership.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { RunningCluster } from '../running-cluster.js';
import type { Secrets } from '../records/secrets.js';
import type { AccountRegion } from '../records/subnets.js';
import { removeHsmWhenDue } from './hsm-removal.js';
import { checkHsmType } from './hsm-types.js';
import type { Placement } from './placement.js';
import { refused, wrongState } from './refusals.js';
import { keepDeletedCluster, listDeletedClusters } from '../records/deleted-clusters.js';
import { changeHsmType } from './migration.js';
import { finishRollback } from './rollback.js';
import { isChangingType } from '../../protocol/cloudhsm/usable-states.js';
import { waitForOutcome, type SlowStep } from '../../core/tasks/required-waits.js';
import { listHsmSteps } from './hsm-steps.js';

/** An account's limits in one region (CloudHSM User Guide, quotas). */
export interface Quotas {
  readonly clusters: number;
  readonly hsms: number;
}

export interface ControlPlaneOptions extends Pick<SimulatedTime, 'simulated' | 'steady'> {
  readonly clusters: Clusters;
  readonly placement: () => Promise<Placement>;
  readonly backups: Backups;
  readonly jobs: Pick<BackupJobs, 'request' | 'create' | 'takeComplete'>;
  readonly store: Store;
  readonly secrets: Secrets;
  /** scales the durations of AWS's steps: 0 is instant, 1 is as long as on AWS */
  readonly timeScale: number;
  readonly quotas: Quotas;
  /** whether new hsm1.medium clusters are allowed, which they are not on AWS */
  readonly allowsHsm1: boolean;
  /** a cluster may have subnets in these zones, but no HSMs */
  readonly zonesWithoutCloudHsm?: readonly string[];
  /** called when a cluster receives its certificate */
  readonly claimed: (cluster: ClusterId) => void;
  /** called before CreateHsm reveals the new HSM's address */
  readonly hsmAdded: () => void;
  readonly log: Logger;
}

/** The parameters of CreateCluster. */
export interface NewClusterRequest extends AccountRegion {
  readonly hsmType: string;
  readonly subnetIds: readonly string[];
  readonly retentionDays: number;
  /** by default FIPS, or the mode of the source backup */
  readonly mode?: 'FIPS' | 'NON_FIPS' | undefined;
  /** the backup to create the cluster from */
  readonly source?: BackupRecord | undefined;
  readonly networkType: 'IPV4' | 'DUALSTACK';
}

/** Manages the lifecycle of clusters and HSMs for the CloudHSM API. */
export class ControlPlane implements AsyncDisposable {
  readonly #options: ControlPlaneOptions;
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
    this.#options = options;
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
    this.#begin(`claim ${id}`, () => prepareClaim(cluster, this.#options.secrets));
  }

  /**
   * Initializes a cluster with the operator's certificates.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  async initialize(cluster: RunningCluster, signed: Claim): Promise<void> {
    const { steady, timeScale } = this.#options;
    const nowMs = steady();
    const { record } = cluster;
    const state = shownState(record, nowMs);
    if (state !== 'UNINITIALIZED') throw wrongState(record, state);
    const dueMs = dueAt('initialize', nowMs, timeScale);
    const initialized = (now: ClusterRecord): ClusterRecord => ({
      ...now,
      state: 'INITIALIZE_IN_PROGRESS',
      dueMs,
    });
    await claim(cluster, signed, initialized, this.#options.simulated());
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
    if (id !== undefined) throw new KeyspanError('KeyspanUsage', `there is no cluster ${id}`);
    const [only] = present;
    if (only && present.length === 1) return only;
    const which =
      present.length === 0
        ? 'there is no cluster'
        : 'there are several clusters; name the cluster to use';
    throw new KeyspanError('KeyspanUsage', which);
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
    const { placement, clusters, store } = this.#options;
    await keepDeletedCluster(store, record);
    await (await placement()).release(record);
    await clusters.erase(id);
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException */
  create(wanted: NewClusterRequest): Promise<RunningCluster> {
    return this.#turns.run(() => this.#create(wanted));
  }

  async #create(wanted: NewClusterRequest): Promise<RunningCluster> {
    const { clusters, store, secrets, quotas, simulated, steady, timeScale } = this.#options;
    checkHsmType(wanted, this.#options.allowsHsm1);
    const { source } = wanted;
    const opened = source && (await this.#openSourceBackup(wanted, source));
    if (this.#counted(wanted).length >= quotas.clusters) {
      throw refused(
        `The account has reached its quota of ${quotas.clusters} clusters in ${wanted.region}.`,
      );
    }
    const id = newClusterId();
    const { account, region, hsmType, mode = 'FIPS', networkType, retentionDays } = wanted;
    const of = {
      id,
      account,
      region,
      hsmType,
      mode,
      networkType,
      retentionDays,
      nowMs: simulated(),
      origin: 'caller',
      state: 'CREATE_IN_PROGRESS',
      dueMs: dueAt('createCluster', steady(), timeScale),
    } as const;
    await retryOnConflict(async () => {
      using placed = await (await this.#options.placement()).placeCluster(id, wanted);
      const creation = { fields: { ...of, ...placed.place }, part: placed.part };
      if (opened) await createFromBackup(store, secrets, creation, opened);
      else await createCallerCluster(store, secrets, creation);
    });
    const cluster = await clusters.openCluster(id);
    await cluster.start();
    return cluster;
  }

  /** Checks that the requested cluster can be created from the backup, and opens the backup. */
  async #openSourceBackup(
    { hsmType, mode }: NewClusterRequest,
    source: BackupRecord,
  ): Promise<{ readonly id: BackupId; readonly backup: OpenedBackup }> {
    const { id } = source;
    const state = shownBackupState(source, this.#options.steady());
    if (state !== 'READY') throw refused(`Backup '${id}' is in state ${state}.`);
    if (mode !== undefined && mode !== source.mode) {
      throw refused(`Backup '${id}' can be restored in mode ${source.mode} only.`);
    }
    if (hsmType === HSM1 && source.hsmType !== HSM1) {
      throw refused(`Backup '${id}' can be restored on HsmType ${source.hsmType} only.`);
    }
    return { id, backup: await this.#read(id) };
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException if the backup is unusable */
  async #read(id: BackupId): Promise<OpenedBackup> {
    try {
      return await this.#options.backups.read(id);
    } catch (error) {
      if (!isKeyspanError(error, 'KeyspanBackupRefused')) throw error;
      throw refused(`Backup '${id}' cannot be restored: ${error.message}.`, error);
    }
  }

  /** Lists the clusters that count towards an account's quotas. */
  #counted({ account, region }: AccountRegion): RunningCluster[] {
    return this.present().filter(
      ({ record }) =>
        record.origin === 'caller' && record.account === account && record.region === region,
    );
  }

  /**
   * Creates an HSM, which starts in the background.
   * @param ip the requested address
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  createHsm(cluster: RunningCluster, az: string, ip?: string): Promise<Member> {
    return this.#turns.run(() => this.#createHsm(cluster, az, ip));
  }

  async #createHsm(cluster: RunningCluster, az: string, ip?: string): Promise<Member> {
    // check early as well, before waiting for another HSM to finish joining
    this.#checkCapacity(cluster);
    const id = await retryOnConflict(() =>
      cluster.membership.enter(() => this.#placeHsm(cluster, az, ip)),
    );
    this.#options.hsmAdded();
    return cluster.member(id);
  }

  async #placeHsm(cluster: RunningCluster, az: string, ip?: string): Promise<NewHsm> {
    const { clusters, placement, steady, timeScale } = this.#options;
    this.#checkCapacity(cluster);
    const { record } = cluster;
    const subnetId = record.subnets[az];
    if (subnetId === undefined) throw refused(`Cluster '${record.id}' has no subnet in ${az}.`);
    if (this.#options.zonesWithoutCloudHsm?.includes(az)) {
      throw refused(`CloudHSM is not available in ${az} (the setting zonesWithoutCloudHsm).`);
    }
    // fail now if the backup is unusable, because the HSM could never become active
    if (record.restoreFrom !== null) await this.#read(record.restoreFrom);
    if (ip !== undefined) this.#requireUnused(record, ip);
    const taken = clusters.takenEnis();
    const { place, ...placed } = await (
      await placement()
    ).placeHsm(record, { subnetId, ip, taken });
    const readyMs = dueAt('createHsm', steady(), timeScale);
    return { ...placed, record: { ...newHsm({ az, subnetId, ...place }), readyMs } };
  }

  #requireUnused({ vpcId }: ClusterRecord, ip: string): void {
    const neighbours = this.present().filter(({ record }) => record.vpcId === vpcId);
    const hsms = neighbours.flatMap(({ members }) => members);
    if (hsms.some(({ record }) => record.privateIp === ip)) {
      throw refused(`The IpAddress ${ip} is already in use.`);
    }
  }

  #checkCapacity(cluster: RunningCluster): void {
    const { clusters, quotas, steady } = this.#options;
    const { record, members } = cluster;
    const state = shownState(record, steady());
    if (isChangingType(state)) throw wrongState(record, state);
    if (state !== 'ACTIVE' && members.length > 0) {
      const message = 'already contains an HSM but has not yet been fully activated';
      throw refused(`Cluster '${record.id}' ${message}`);
    }
    if (state !== 'ACTIVE' && state !== 'UNINITIALIZED') throw wrongState(record, state);
    if (members.length >= LIMITS.hsms_per_cluster_max) {
      throw refused(`A cluster can have at most ${LIMITS.hsms_per_cluster_max} HSMs.`);
    }
    const counted = this.#counted(record).reduce((sum, one) => sum + one.members.length, 0);
    if (record.origin === 'caller' && counted >= quotas.hsms) {
      throw refused(
        `The account has reached its quota of ${quotas.hsms} HSMs in ${record.region}.`,
      );
    }
    clusters.checkCapacity();
  }

  /**
   * Schedules the deletion of an HSM, which is delayed to imitate AWS.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  deleteHsm(cluster: RunningCluster, member: Member): Promise<void> {
    return this.#turns.run(() => this.#deleteHsm(cluster, member));
  }

  async #deleteHsm(cluster: RunningCluster, member: Member): Promise<void> {
    const { steady, timeScale } = this.#options;
    const { id, record } = member;
    const state = shownState(cluster.record, steady());
    if (isChangingType(state)) throw wrongState(cluster.record, state);
    if (record.leaveMs !== null) throw refused(`HSM '${id}' is being deleted already.`);
    const staying = cluster.members.filter((one) => one.record.leaveMs === null);
    if (staying.length === 1) this.#checkLast(cluster);
    const leaveMs = dueAt('deleteHsm', steady(), timeScale);
    member.record = await cluster.clusterRecords.changeHsm(id, (hsm) => ({
      ...hsm,
      removalRefusal: undefined,
      leaveMs,
    }));
    this.#beginRemoval(cluster, id);
  }

  #checkLast(cluster: RunningCluster): void {
    const { record, members } = cluster;
    const isEmpty = members.every((one) => !one.record.joined);
    if (record.restoreFrom !== null && isActivated(record) && !isEmpty) {
      throw refused(`Cluster '${record.id}' is being restored: its HSM cannot be deleted yet.`);
    }
    const use = findUse(cluster);
    if (use) throw refused(`Cluster '${record.id}' ${use}: its last HSM cannot be deleted.`);
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException while the cluster has HSMs */
  delete(cluster: RunningCluster): Promise<void> {
    return this.#turns.run(() => this.#delete(cluster));
  }

  async #delete(cluster: RunningCluster): Promise<void> {
    const { steady, timeScale } = this.#options;
    const { record, members } = cluster;
    const use = findUse(cluster);
    if (use) throw refused(`Cluster '${record.id}' ${use} and cannot be deleted.`);
    if (members.length > 0) {
      throw refused(`Cluster '${record.id}' still contains HSMs. Delete them first.`);
    }
    if (record.state === 'DELETE_IN_PROGRESS') throw wrongState(record, record.state);
    const dueMs = dueAt('deleteCluster', steady(), timeScale);
    await cluster.changeRecord((now) => ({ ...now, state: 'DELETE_IN_PROGRESS', dueMs }));
  }

  /** Sets the retention policy for backups. */
  async setRetention(cluster: RunningCluster, retentionDays: number): Promise<void> {
    await cluster.changeRecord((record) => ({ ...record, retentionDays }));
  }

  /** See `changeHsmType`. */
  async changeType(cluster: RunningCluster, hsmType: string): Promise<void> {
    const options = { ...this.#options, checkBackup: (id: BackupId) => this.#read(id) };
    await this.#turns.run(() => changeHsmType(cluster, hsmType, options));
    this.#beginRollback(cluster);
    // without a time scale, the next request should see the result, unless that takes long
    const rollback = this.#work.get(`rollback ${cluster.id}`) ?? Promise.resolve();
    await waitForOutcome(rollback);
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

/** Says how Keyspan itself depends on the cluster, if it does. */
function findUse(cluster: RunningCluster): string | undefined {
  if (backsKms(cluster)) return 'backs KMS keys';
  const hasTokens =
    cluster.record.origin === 'installation' && cluster.partitions.list().length > 0;
  return hasTokens ? 'holds tokens of the softhsm profile' : undefined;
}

/** Whether the cluster holds live keys for KMS. */
const backsKms = ({ ledger, holdsKmsKeys }: RunningCluster): boolean =>
  holdsKmsKeys &&
  [...ledger.all().values()].some(
    ({ state, purpose }) => state === 'live' && purpose === KMS_PURPOSE,
  );
