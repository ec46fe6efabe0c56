import { deadlineIn, within } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/system/home.js';
import type { BackupId, ClusterId, HsmId, HsmKeyId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Logger } from '../core/system/log.js';
import { Condition } from '../core/tasks/condition.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import type { Intent } from '../hsm/supervision/lifecycle.js';
import type { Channel } from '../hsm/supervision/channel.js';
import type { ClusterCheck, HsmState, HsmStatus } from '../protocol/keyspan/admin.js';
import { currentRevision } from '../store/revision.js';
import type { Store } from '../store/store.js';
import { FaultInjector, type StepName } from './records/fault-injector.js';
import { getFamily, type ClusterRecord, type HsmRecord } from './records/cluster.js';
import { makeClusterKey, readClusterKey, type ClusterKeyAlgorithm } from './keys/cluster-key.js';
import { ClusterRecords } from './records/cluster-records.js';
import type { ClusterSession } from './sessions/cluster-session.js';
import type { UserLogin } from './sessions/session-logins.js';
import { ClusterVault } from './sessions/cluster-vault.js';
import { Logins, type LoginsOptions } from './sessions/logins.js';
import { KeyLedger } from './keys/key-ledger.js';
import { KeyReferences } from './keys/key-references.js';
import { Partitions } from './partitions/partitions.js';
import { Lease } from './repair/lease.js';
import { USERS } from './records/new-cluster.js';
import { Member, fetchHsmStatus } from './records/member.js';
import { Membership, type MembershipOptions } from './repair/membership.js';
import type { Eni } from './records/eni-addresses.js';
import { RecordChanges } from './repair/record-changes.js';
import { Replicator } from './keys/replicator.js';
import { RestoreSource, type OpenedBackup } from './backups/restoring.js';
import { MemberStartup, type Repair } from './repair/member-startup.js';
import type { Secrets } from './records/secrets.js';
import { StoreAge } from './keys/store-age.js';
import { TokenRepair } from './repair/token-repair.js';
import { UnknownCopies } from './repair/unknown-copies.js';
import { Upkeep } from './repair/upkeep.js';
import { UserKeys } from './users/user-keys.js';
import { UserTable } from './sessions/user-table.js';
import { UserObjects } from './users/user-objects.js';
import { CopyDiscarder } from './keys/copy-discarder.js';
import { MissingCopies } from './keys/missing-copies.js';
import { bindFollower, enterAsFollower, type ClusterFollower } from './following.js';
import { LocalHost, type HsmHost } from './startup/hsm-host.js';
import { prepareLaunch } from './startup/launch.js';
import { waitUntilReady, type ReadyOptions } from './startup/readiness.js';
import { Mtls } from './trust/mtls.js';
import { KeyCreator } from './users/key-creator.js';

export interface RunningClusterOptions {
  readonly home: Home;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly log: Logger;
  /** called when an HSM's state changes; the state is undefined if the HSM left the cluster */
  readonly changed: (hsm: HsmId, state: HsmState | undefined) => void;
  /** called when an HSM was repaired or has unexpected copies */
  readonly repaired: (hsm: HsmId, repair: Repair) => void;
  /** the time between repair rounds */
  readonly syncMs?: number | undefined;
  /** allow fault injection, for tests */
  readonly faults: boolean;
  /** opens the backup from which the cluster is restored */
  readonly openBackup: (id: BackupId) => Promise<OpenedBackup>;
  /** called when an HSM joins or leaves, which makes a backup due */
  readonly membersChanged: () => void;
  /** finds a free ENI */
  readonly freeEni: (taken: readonly Eni[]) => Promise<Eni>;
  /** shared with other clusters */
  readonly joinQueue?: KeyedQueue | undefined;
  /**
   * whether this cluster also holds KMS keys; it was restored from a backup of the installation's
   * own cluster
   */
  readonly holdsKmsKeys?: boolean | undefined;
  /** where the HSMs run; by default in this home */
  readonly host?: HsmHost | undefined;
  /** present if another daemon leads the cluster */
  readonly follower?: ClusterFollower | undefined;
}

/** A cluster that this daemon runs. */
export class RunningCluster implements AsyncDisposable {
  readonly id: ClusterId;
  /** whether `vault` can be used */
  readonly holdsKmsKeys: boolean;
  readonly vault: ClusterVault;
  readonly clusterRecords: ClusterRecords;
  readonly #options: RunningClusterOptions;
  readonly #host: HsmHost;
  /** its records were read no later than at this revision */
  openedAt = 0;
  readonly ledger: KeyLedger;
  readonly replicator: Replicator;
  readonly missingCopies: MissingCopies;
  readonly #discarder: CopyDiscarder;
  readonly #startup: MemberStartup;
  readonly membership: Membership;
  readonly records: RecordChanges;
  readonly unknown: UnknownCopies;
  readonly keys: UserKeys;
  readonly keyCreator: KeyCreator;
  readonly users: UserTable;
  readonly mtls = new Mtls(() => this.#members);
  readonly logins: Logins;
  readonly objects: UserObjects;
  readonly partitions: Partitions;
  /** undefined without fault injection */
  readonly faults: FaultInjector | undefined;
  readonly #upkeep: Upkeep;
  readonly #age: StoreAge;
  /** notified when an HSM changes state or becomes able to hand over the masking keys */
  readonly #progress = new Condition();
  /** converts a store revision to a watermark, for key records */
  readonly watermarkAt: (revision: number) => number;
  #members: readonly Member[] = [];
  /** intents that an earlier daemon left in the store */
  #leftIntents: HsmKeyId[] = [];
  #record: ClusterRecord;

  private constructor(
    options: RunningClusterOptions,
    parts: {
      record: ClusterRecord;
      clusterRecords: ClusterRecords;
      ledger: KeyLedger;
      kms: string | null;
    },
  ) {
    const { clusterRecords, ledger } = parts;
    const { id } = parts.record;
    this.#options = options;
    this.#record = parts.record;
    this.id = id;
    this.clusterRecords = clusterRecords;
    this.ledger = ledger;
    const members = (): readonly Member[] => this.#members;
    const report = (member: Member, reason: string): void => this.#upkeep.report(member, reason);
    const faults = options.faults ? new FaultInjector(members) : undefined;
    this.faults = faults;
    const step = faults && ((name: StepName): Promise<void> => faults.step(name));
    const { store, log, follower, joinQueue = new KeyedQueue() } = options;
    this.#host = options.host ?? new LocalHost(options.home);
    const record = (): ClusterRecord => this.#record;
    const needed = (): number => this.#record.availability;
    const epoch = (): number => this.#record.epoch;
    const missingCopies = new MissingCopies(ledger, members);
    this.missingCopies = missingCopies;
    const discarder = new CopyDiscarder({ ledger, members, step });
    this.#discarder = discarder;
    const age = new StoreAge({ store, record, log });
    this.#age = age;
    const watermarkAt = (revision: number): number => age.watermarkAt(revision);
    this.watermarkAt = watermarkAt;
    // each part picks what it needs from these
    const state = { id, clusterRecords, ledger, members, record, needed, epoch, age, watermarkAt };
    const common = { ...options, ...state, missingCopies, discarder, step, repair: report };
    const replicator = new Replicator(common);
    this.replicator = replicator;
    const users = new UserTable({ ...common, mtls: this.mtls });
    this.users = users;
    const repairing = { ...common, replicator, users, progress: this.#progress };
    const tokens = new TokenRepair({ ...repairing, isLoggedIn: (name) => this.logins.has(name) });
    const changed = (now: ClusterRecord): void => void (this.#record = now);
    const source = new RestoreSource(() => this.#record.restoreFrom, options.openBackup);
    const backup = (): Promise<OpenedBackup | undefined> => source.open();
    this.#startup = new MemberStartup({ ...repairing, tokens, changed, backup });
    const shared = { ...repairing, tokens, startup: this.#startup };
    const records = new RecordChanges(shared);
    this.records = records;
    const keys = new UserKeys({ ...shared, records });
    this.keys = keys;
    const references = new KeyReferences(store, id, record);
    this.keyCreator = new KeyCreator({ ...shared, keys, references });
    const objects = { ...shared, records, keys, keyCreator: this.keyCreator };
    this.objects = follower?.createObjects(objects) ?? new UserObjects(objects);
    this.partitions = new Partitions(shared);
    this.unknown = new UnknownCopies(shared);
    this.#upkeep = new Upkeep({ ...shared, records, lease: new Lease(store, id) });
    const applyChange: MembershipOptions['applyChange'] = (change) => this.#changeMembers(change);
    this.membership = new Membership({ ...shared, joinQueue, applyChange, host: this.#host });
    this.logins = this.#createLogins(report);
    const session = this.logins.open(USERS.kms, parts.kms ?? '');
    this.holdsKmsKeys = parts.kms !== null;
    if (!this.holdsKmsKeys) this.logins.logout(session);
    this.vault = new ClusterVault({ id, session, replicator, ledger, watermarkAt, cluster: this });
  }

  #createLogins(report: LoginsOptions['report']): Logins {
    const { missingCopies, users } = this;
    const { log, follower } = this.#options;
    return new Logins({
      users,
      report,
      log,
      members: () => this.#members,
      hsmsWithout: (key) => missingCopies.hsmsWithout(key),
      hsmsBehind: () => new Set(missingCopies.missingKeys().keys()),
      ...(follower && bindFollower(follower, this.id)),
    });
  }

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
    hear = (ids) => cluster.#upkeep.changed(ids);
    cluster.#members = hsms.map((hsm) => cluster.#supervise(new Member(hsm, record.epoch)));
    if (options.follower) return await cluster.#openAsFollower();
    await cluster.membership.finishRemovals();
    for (const [key, { state }] of ledger.all())
      if (state === 'intent') cluster.#leftIntents.push(key);
    return cluster;
  }

  async #openAsFollower(): Promise<this> {
    await this.#upkeep[Symbol.asyncDispose]();
    this.openedAt = await currentRevision(this.#options.store);
    return this;
  }

  /** Takes over the records that the leader has stored. */
  follow(record: ClusterRecord, hsms: readonly HsmRecord[]): void {
    const left = this.#members.filter(({ id }) => !hsms.some((hsm) => hsm.id === id));
    for (const { id, supervisor } of left) {
      void supervisor[Symbol.asyncDispose]();
      this.#changeMembers({ record, leave: id });
    }
    this.#changeMembers({ record });
    for (const hsm of hsms) {
      const member = this.#members.find(({ id }) => id === hsm.id);
      if (member) member.follow(hsm);
      else this.#changeMembers({ record, join: hsm });
    }
  }

  /** Whether this daemon runs the cluster's jobs. */
  leads(): Promise<boolean> {
    return this.#upkeep.leads();
  }

  /** The store's current watermark, for key records. */
  stamp(): Promise<number> {
    return this.#age.now();
  }

  get record(): ClusterRecord {
    return this.#record;
  }

  get members(): readonly Member[] {
    return this.#members;
  }

  /** the number of running and waiting creates */
  get creates(): number {
    return this.replicator.depth;
  }

  /**
   * Starts the HSMs that the operator wants running, and kills any leftover processes of the
   * others.
   */
  async start(): Promise<void> {
    const resting = this.#members.filter(({ supervisor }) => supervisor.intent !== 'run');
    const starting = this.#members.filter(({ supervisor }) => supervisor.isExpected);
    this.#age.expect(starting.map(({ id }) => id));
    for (const { supervisor } of this.#members) supervisor.start();
    this.#upkeep.start();
    await Promise.all(resting.map(({ id }) => this.#host.killLeftover(id)));
  }

  /** Waits until the HSMs are active; see `waitUntilReady`. */
  ready(options: ReadyOptions): Promise<void> {
    return waitUntilReady(this, this.#progress, options);
  }

  #changeMembers(change: { record: ClusterRecord; join?: HsmRecord; leave?: HsmId }): void {
    const { record, join: joiner, leave } = change;
    this.#record = record;
    this.#members = this.#members.filter(({ id }) => id !== leave);
    for (const member of this.#members) member.epoch = record.epoch;
    if (leave) {
      this.logins.detach(leave);
      this.missingCopies.removeMember(leave);
      this.#options.changed(leave, undefined);
    }
    if (!joiner) return;
    const member = this.#supervise(new Member(joiner, record.epoch));
    this.#members = [...this.#members, member];
    member.supervisor.start();
  }

  #supervise(member: Member): Member {
    member.supervisor = this.#host.supervise({
      id: member.id,
      member,
      cluster: this.id,
      family: getFamily(this.#record),
      intent: member.record.intent,
      log: this.#options.log,
      launch: () => prepareLaunch(this, member, this.#options),
      tokenCreated: (serial) => this.#storeSerial(member, serial),
      prepare: (channel) => this.#prepare(member, channel),
      joined: () => member.record.joined,
      hasOther: () => this.#members.some((one) => one !== member && one.supervisor.isHealthy),
      changed: (state) => {
        if (state === 'ACTIVE') {
          member.isNew = false;
          this.logins.attachLate(member);
          this.#upkeep.repairMissing();
        }
        this.#options.changed(member.id, state);
        this.#progress.notify();
      },
    });
    return member;
  }

  async #prepare(member: Member, channel: Channel): Promise<void> {
    const attach = async (): Promise<void> => {
      await Promise.all([this.mtls.read(member), this.logins.attach(member, channel)]);
    };
    const { follower, secrets } = this.#options;
    if (!follower) return await this.#startup.start(member, channel, attach);
    await enterAsFollower(member, channel, { id: this.id, secrets, users: this.users });
    await attach();
  }

  async #storeSerial(member: Member, serial: string): Promise<void> {
    if (member.record.serial === serial) return;
    member.record = await this.clusterRecords.changeHsm(member.id, (hsm) => ({ ...hsm, serial }));
  }

  /**
   * Makes the HSMs hide their copies of these keys instead of destroying them when the keys are
   * deleted.
   * @returns a function that ends this, after which the hidden copies are destroyed
   */
  withhold(keys: ReadonlyMap<HsmKeyId, unknown>): () => void {
    const { snapshots } = this.#discarder;
    snapshots.add(keys);
    return () => {
      snapshots.delete(keys);
      this.#upkeep.repairMissing();
    };
  }

  /** See `Logins.login`. */
  login(...user: UserLogin): Promise<ClusterSession> {
    return this.logins.login(...user);
  }

  /** See `Logins.logout`. */
  logout(session: ClusterSession): void {
    this.logins.logout(session);
  }

  /** Checks all HSMs against the ledger. */
  check(repair: boolean): Promise<ClusterCheck> {
    return this.#upkeep.check(repair);
  }

  /** Call it before answering from memory. See `ClusterFollower.requireCurrent`. */
  requireCurrent(): void {
    this.#options.follower?.requireCurrent();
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
    return this.#age.isBehind;
  }

  /**
   * Adopts an old copy of the store. Keys missing from it stay on the tokens as unknown copies. Its
   * intents may have been committed after the copy was made, so they are dropped without destroying
   * any copies.
   */
  async adoptStore(): Promise<void> {
    for (const id of this.#leftIntents) await this.ledger.dropIntent(id);
    this.#leftIntents = [];
    const adoption = this.#age.nextAdoption();
    await this.changeRecord((record) => ({ ...record, adoption }));
    this.#age.adopted();
    await this.#upkeep.round();
  }

  /**
   * Abandons the intents that an earlier daemon left behind. Does nothing while the store is an old
   * copy, because those intents may have been committed later.
   */
  async abandonLeftIntents(): Promise<void> {
    await this.#age.settled();
    if (this.#age.isBehind) return;
    for (const id of this.#leftIntents) await this.ledger.abandon(id);
    this.#leftIntents = [];
    this.#upkeep.repairMissing();
  }

  /** Generates the key of the cluster's certificate. */
  async makeClusterKey(algorithm: ClusterKeyAlgorithm): Promise<HsmKeyId> {
    const { store } = this.#options;
    const parts = { members: this.#members, replicator: this.replicator, store };
    return await makeClusterKey(parts, algorithm);
  }

  /** Reads the cluster's private key (PKCS #8). The caller wipes it. */
  async clusterKey(id: HsmKeyId): Promise<Uint8Array> {
    return await readClusterKey(this.#members, id);
  }

  async changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<ClusterRecord> {
    return (this.#record = await this.clusterRecords.changeCluster(change));
  }

  member(id: string): Member {
    const member = this.#members.find((one) => one.id === id);
    if (!member) throw new KeyspanError('KeyspanUsage', `there is no HSM ${id}`);
    return member;
  }

  /**
   * Sets the state that the operator wants an HSM to be in. It is stored first, so that it survives
   * a daemon restart.
   */
  async setIntent(id: string, intent: Intent): Promise<void> {
    const member = this.member(id);
    member.record = await this.clusterRecords.changeHsm(member.id, (hsm) => ({ ...hsm, intent }));
    member.supervisor.setIntent(intent);
  }

  crash(id: string): void {
    this.member(id).supervisor.crash();
  }

  async status(): Promise<HsmStatus[]> {
    return await Promise.all(this.#members.map((member) => fetchHsmStatus(member)));
  }

  /** Writes the current watermark to all reachable tokens. */
  async #writeWatermarks(): Promise<void> {
    const reachable = this.#members.filter((member) => member.isReachable);
    const notes = Promise.allSettled(reachable.map((member) => this.#age.note(member)));
    const deadline = deadlineIn(LIMITS.status_timeout_ms);
    await within(notes, deadline, 'writing the watermark').catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#options.follower) await this.#writeWatermarks();
    // running repairs stop when their channels close
    const upkeep = this.#upkeep[Symbol.asyncDispose]();
    await Promise.all(this.#members.map(({ supervisor }) => supervisor[Symbol.asyncDispose]()));
    await upkeep;
    await this.ledger[Symbol.asyncDispose]();
  }
}
