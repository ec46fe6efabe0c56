import type { Home } from '../core/system/home.js';
import type { BackupId, ClusterId, HsmId } from '../core/ids.js';
import type { Logger } from '../core/system/log.js';
import { Condition } from '../core/tasks/condition.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import type { Channel } from '../hsm/supervision/channel.js';
import type { HsmState } from '../protocol/keyspan/admin.js';
import type { Store } from '../store/store.js';
import { FaultInjector, type StepName } from './records/fault-injector.js';
import type { ClusterRecord } from './records/cluster.js';
import { ClusterRecords } from './records/cluster-records.js';
import { ClusterVault } from './sessions/cluster-vault.js';
import { Logins, type LoginsOptions } from './sessions/logins.js';
import { KeyLedger } from './keys/key-ledger.js';
import { KeyReferences } from './keys/key-references.js';
import { Partitions } from './partitions/partitions.js';
import { Lease } from './repair/lease.js';
import { USERS } from './records/new-cluster.js';
import type { Member } from './records/member.js';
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
import { Mtls } from './trust/mtls.js';
import { KeyCreator } from './users/key-creator.js';
import { Members } from './startup/members.js';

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

/** What has been read from the store before a cluster is built. */
interface StoredCluster {
  readonly record: ClusterRecord;
  readonly clusterRecords: ClusterRecords;
  readonly ledger: KeyLedger;
  /** the password of KMS's user, if the cluster holds KMS keys */
  readonly kms: string | null;
}

/** Builds the parts of a cluster and connects them. `RunningCluster` starts and stops them. */
export abstract class ClusterParts {
  readonly id: ClusterId;
  /** whether `vault` can be used */
  readonly holdsKmsKeys: boolean;
  readonly vault: ClusterVault;
  readonly clusterRecords: ClusterRecords;
  readonly ledger: KeyLedger;
  readonly replicator: Replicator;
  readonly missingCopies: MissingCopies;
  readonly membership: Membership;
  readonly records: RecordChanges;
  readonly unknown: UnknownCopies;
  readonly keys: UserKeys;
  readonly keyCreator: KeyCreator;
  readonly users: UserTable;
  readonly mtls: Mtls = new Mtls(
    () => this.members,
    () => this.users,
  );
  readonly logins: Logins;
  readonly objects: UserObjects;
  readonly partitions: Partitions;
  /** undefined without fault injection */
  readonly faults: FaultInjector | undefined;
  /** converts a store revision to a watermark, for key records */
  readonly watermarkAt: (revision: number) => number;
  protected readonly options: RunningClusterOptions;
  protected readonly hsms: Members;
  protected readonly discarder: CopyDiscarder;
  protected readonly upkeep: Upkeep;
  protected readonly age: StoreAge;
  /** notified when an HSM changes state or becomes able to hand over the masking keys */
  protected readonly progress = new Condition();
  readonly #startup: MemberStartup;

  protected constructor(options: RunningClusterOptions, stored: StoredCluster) {
    const { clusterRecords, ledger } = stored;
    const { id } = stored.record;
    const { store, log, follower, host = new LocalHost(options.home) } = options;
    this.options = options;
    this.id = id;
    this.clusterRecords = clusterRecords;
    this.ledger = ledger;
    this.hsms = this.#createMembers(stored.record, host);
    const members = (): readonly Member[] => this.members;
    const report = (member: Member, reason: string): void => this.upkeep.report(member, reason);
    const faults = options.faults ? new FaultInjector(members) : undefined;
    this.faults = faults;
    const step = faults && ((name: StepName): Promise<void> => faults.step(name));
    const record = (): ClusterRecord => this.record;
    const needed = (): number => this.record.availability;
    const epoch = (): number => this.record.epoch;
    const missingCopies = new MissingCopies(ledger, members);
    this.missingCopies = missingCopies;
    const discarder = new CopyDiscarder({ ledger, members, step });
    this.discarder = discarder;
    const age = new StoreAge({ store, record, log });
    this.age = age;
    const watermarkAt = (revision: number): number => age.watermarkAt(revision);
    this.watermarkAt = watermarkAt;
    // each part picks what it needs from these
    const state = { id, clusterRecords, ledger, members, record, needed, epoch, age, watermarkAt };
    const common = { ...options, ...state, missingCopies, discarder, step, repair: report };
    const replicator = new Replicator(common);
    this.replicator = replicator;
    const users = new UserTable({ ...common, mtls: this.mtls });
    this.users = users;
    const repairing = { ...common, replicator, users, progress: this.progress };
    const tokens = new TokenRepair({ ...repairing, isLoggedIn: (name) => this.logins.has(name) });
    const changed = (now: ClusterRecord): void => void (this.hsms.record = now);
    const source = new RestoreSource(() => this.record.restoreFrom, options.openBackup);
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
    this.upkeep = new Upkeep({ ...shared, records, lease: new Lease(store, id) });
    const applyChange: MembershipOptions['applyChange'] = (change) => this.hsms.apply(change);
    const { joinQueue = new KeyedQueue() } = options;
    this.membership = new Membership({ ...shared, joinQueue, applyChange, host });
    this.logins = this.#createLogins(report);
    const session = this.logins.openAgain(USERS.kms, stored.kms ?? '');
    this.holdsKmsKeys = stored.kms !== null;
    if (!this.holdsKmsKeys) this.logins.logout(session);
    this.vault = new ClusterVault({ id, session, replicator, ledger, watermarkAt, cluster: this });
  }

  get record(): ClusterRecord {
    return this.hsms.record;
  }

  get members(): readonly Member[] {
    return this.hsms.all;
  }

  #createLogins(report: LoginsOptions['report']): Logins {
    const { missingCopies, users } = this;
    const { log, follower } = this.options;
    return new Logins({
      users,
      report,
      log,
      members: () => this.members,
      hsmsWithout: (key) => missingCopies.hsmsWithout(key),
      hsmsBehind: () => new Set(missingCopies.missingKeys().keys()),
      ...(follower && bindFollower(follower, this.id)),
    });
  }

  #createMembers(record: ClusterRecord, host: HsmHost): Members {
    const { options, clusterRecords } = this;
    return new Members(record, {
      clusterRecords,
      host,
      log: options.log,
      launch: (member) => prepareLaunch(this, member, options),
      prepare: (member, channel) => this.#prepare(member, channel),
      changed: (member, state) => {
        if (state === 'ACTIVE') {
          member.isNew = false;
          this.logins.attachLate(member);
          this.upkeep.repairMissing();
          if (!options.follower) this.membership.hsmActive();
        }
        options.changed(member.id, state);
        this.progress.notify();
      },
      left: (hsm) => {
        this.logins.detach(hsm);
        this.missingCopies.removeMember(hsm);
        options.changed(hsm, undefined);
      },
    });
  }

  async #prepare(member: Member, channel: Channel): Promise<void> {
    const { follower, secrets } = this.options;
    if (follower) {
      await enterAsFollower(member, channel, { id: this.id, secrets, users: this.users });
      return await this.logins.attach(member, channel);
    }
    await this.#startup.start(member, channel, async () => {
      await Promise.all([this.mtls.read(member), this.logins.attach(member, channel)]);
    });
  }
}
