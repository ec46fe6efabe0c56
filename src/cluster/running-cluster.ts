import { deadlineIn, within } from '../core/deadline.js';
import type { ClusterId, HsmKeyId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Intent } from '../hsm/supervision/lifecycle.js';
import type { ClusterCheck, HsmStatus } from '../protocol/keyspan/admin.js';
import { currentRevision } from '../store/revision.js';
import { getFamily, type ClusterRecord, type HsmRecord } from './records/cluster.js';
import { makeClusterKey, readClusterKey, type ClusterKeyAlgorithm } from './keys/cluster-key.js';
import { ClusterRecords } from './records/cluster-records.js';
import type { ClusterSession } from './sessions/cluster-session.js';
import type { UserLogin } from './sessions/session-logins.js';
import { KeyLedger } from './keys/key-ledger.js';
import { USERS } from './records/new-cluster.js';
import { type Member, fetchHsmStatus } from './records/member.js';
import { waitUntilReady, type ReadyOptions } from './startup/readiness.js';
import { ClusterParts, type RunningClusterOptions } from './cluster-parts.js';

/** A cluster that this daemon runs. */
export class RunningCluster extends ClusterParts implements AsyncDisposable {
  /** its records were read no later than at this revision */
  openedAt = 0;
  /** intents that an earlier daemon left in the store */
  #leftIntents: HsmKeyId[] = [];

  static async open(options: RunningClusterOptions, id: ClusterId): Promise<RunningCluster> {
    const clusterRecords = new ClusterRecords(options.store, id);
    let hear = (_ids: readonly HsmKeyId[]): void => undefined;
    const record = await clusterRecords.cluster();
    const isForKms = record.origin === 'installation' || options.holdsKmsKeys === true;
    const [hsms, ledger, kms] = await Promise.all([
      clusterRecords.hsms(),
      KeyLedger.open(options.store, id, (ids) => hear(ids)),
      // a cluster restored from a backup has the same KMS user and password as the original
      isForKms ? options.secrets.getPassword(getFamily(record), USERS.kms) : null,
    ]);
    const cluster = new RunningCluster(options, { record, clusterRecords, ledger, kms });
    hear = (ids) => cluster.upkeep.changed(ids);
    for (const hsm of hsms) cluster.hsms.add(hsm);
    if (options.follower) return await cluster.#openAsFollower();
    await cluster.membership.finishRemovals();
    for (const [key, { state }] of ledger.all())
      if (state === 'intent') cluster.#leftIntents.push(key);
    return cluster;
  }

  async #openAsFollower(): Promise<this> {
    await this.upkeep[Symbol.asyncDispose]();
    this.openedAt = await currentRevision(this.options.store);
    return this;
  }

  /** Takes over the records that the leader has stored. */
  follow(record: ClusterRecord, hsms: readonly HsmRecord[]): void {
    this.hsms.follow(record, hsms);
  }

  /** Whether this daemon runs the cluster's jobs. */
  leads(): Promise<boolean> {
    return this.upkeep.leads();
  }

  /** The store's current watermark, for key records. */
  stamp(): Promise<number> {
    return this.age.now();
  }

  /** the number of running and waiting creates */
  get creates(): number {
    return this.replicator.depth;
  }

  /** Starts the HSMs and their repair. */
  async start(): Promise<void> {
    const starting = this.members.filter(({ supervisor }) => supervisor.isExpected);
    this.age.expect(starting.map(({ id }) => id));
    this.upkeep.start();
    await this.hsms.start();
  }

  /** Waits until the HSMs are active; see `waitUntilReady`. */
  ready(options: ReadyOptions): Promise<void> {
    return waitUntilReady(this, this.progress, options);
  }

  /**
   * Makes the HSMs hide their copies of these keys instead of destroying them when the keys are
   * deleted.
   * @returns a function that ends this, after which the hidden copies are destroyed
   */
  withhold(keys: ReadonlyMap<HsmKeyId, unknown>): () => void {
    const { snapshots } = this.discarder;
    snapshots.add(keys);
    return () => {
      snapshots.delete(keys);
      this.upkeep.repairMissing();
    };
  }

  /** See `Logins.login`. */
  login(...user: UserLogin): Promise<ClusterSession> {
    return this.logins.login(...user);
  }

  /** See `Logins.loginAgain`. */
  loginAgain(username: string, password: string): Promise<ClusterSession> {
    return this.logins.loginAgain(username, password);
  }

  /** See `Logins.logout`. */
  logout(session: ClusterSession): void {
    this.logins.logout(session);
  }

  /** Checks all HSMs against the ledger. */
  check(repair: boolean): Promise<ClusterCheck> {
    return this.upkeep.check(repair);
  }

  /** Call it before answering from memory. See `ClusterFollower.requireCurrent`. */
  requireCurrent(): void {
    this.options.follower?.requireCurrent();
  }

  /** Whether any HSM is active. */
  get isServing(): boolean {
    return this.members.some(({ channel }) => channel !== undefined);
  }

  /**
   * Whether the store is an old copy. If so, nothing is repaired or destroyed until the operator
   * adopts it.
   */
  get isStoreBehind(): boolean {
    return this.age.isBehind;
  }

  /**
   * Adopts an old copy of the store. Keys missing from it stay on the tokens as unknown copies. Its
   * intents may have been committed after the copy was made, so they are dropped without destroying
   * any copies.
   */
  async adoptStore(): Promise<void> {
    for (const id of this.#leftIntents) await this.ledger.dropIntent(id);
    this.#leftIntents = [];
    const adoption = this.age.nextAdoption();
    await this.changeRecord((record) => ({ ...record, adoption }));
    this.age.adopted();
    await this.upkeep.round();
  }

  /**
   * Abandons the intents that an earlier daemon left behind. Does nothing while the store is an old
   * copy, because those intents may have been committed later.
   */
  async abandonLeftIntents(): Promise<void> {
    await this.age.settled();
    if (this.age.isBehind) return;
    for (const id of this.#leftIntents) await this.ledger.abandon(id);
    this.#leftIntents = [];
    this.upkeep.repairMissing();
  }

  /** Generates the key of the cluster's certificate. */
  async makeClusterKey(algorithm: ClusterKeyAlgorithm): Promise<HsmKeyId> {
    const { store } = this.options;
    const parts = { members: this.members, replicator: this.replicator, store };
    return await makeClusterKey(parts, algorithm);
  }

  /** Reads the cluster's private key (PKCS #8). The caller wipes it. */
  async clusterKey(id: HsmKeyId): Promise<Uint8Array> {
    return await readClusterKey(this.members, id);
  }

  changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<ClusterRecord> {
    return this.hsms.changeRecord(change);
  }

  member(id: string): Member {
    return this.hsms.find(id);
  }

  /** Sets the state that the operator wants an HSM to be in. */
  async setIntent(id: string, intent: Intent): Promise<void> {
    await this.hsms.setIntent(this.member(id), intent);
  }

  crash(id: string): void {
    this.member(id).supervisor.crash();
  }

  async status(): Promise<HsmStatus[]> {
    return await Promise.all(this.members.map((member) => fetchHsmStatus(member)));
  }

  /** Writes the current watermark to all reachable tokens. */
  async #writeWatermarks(): Promise<void> {
    const reachable = this.members.filter((member) => member.isReachable);
    const notes = Promise.allSettled(reachable.map((member) => this.age.note(member)));
    const deadline = deadlineIn(LIMITS.status_timeout_ms);
    await within(notes, deadline, 'writing the watermark').catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.options.follower) await this.#writeWatermarks();
    // running repairs stop when their channels close
    const upkeep = this.upkeep[Symbol.asyncDispose]();
    await this.hsms[Symbol.asyncDispose]();
    await upkeep;
    await this.ledger[Symbol.asyncDispose]();
  }
}
