import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { ClusterId, HsmId, HsmKeyId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import { TaskQueue } from '../core/tasks/queue.js';
import type { Channel } from './supervision/channel.js';
import type { HsmSupervisor } from './supervision/supervisor.js';
import type { HsmState, HsmStatus } from '../protocol/keyspan/operator.js';
import { readClusterKey } from './keys/cluster-key.js';
import type { ServedState } from './keys/cluster-state.js';
import { KeyLedger } from './keys/key-ledger.js';
import { MissingCopies } from './keys/missing-copies.js';
import { toWatermark } from './keys/store-age.js';
import type { Partitions } from './partitions/partitions.js';
import { ClusterRecords } from './records/cluster-records.js';
import { getFamily, type ClusterRecord, type HsmRecord } from './records/cluster.js';
import type { FaultInjector } from './fault-injector.js';
import { fetchHsmStatus, Member } from './records/member.js';
import { USERS } from './records/new-cluster.js';
import type { ClusterSession } from './sessions/cluster-session.js';
import type { Logins } from './sessions/logins.js';
import type { UserLogin } from './sessions/session-logins.js';
import type { UserReader } from './sessions/user-reader.js';
import type { VaultReader } from './sessions/vault-reader.js';
import type { WatchedHsm } from './startup/hsm-host.js';
import type { Mtls } from './trust/mtls.js';
import type { KeyFinder } from './users/user-keys.js';
import type { UserObjects } from './users/user-objects.js';

export interface ServedClusterOptions extends Pick<ServedState, 'store' | 'secrets' | 'log'> {
  /** called when an HSM's state changes; the state is undefined if the HSM left the cluster */
  readonly changed: (hsm: HsmId, state: HsmState | undefined) => void;
  /** whether this cluster holds KMS keys too, because it is a relative of the default cluster */
  readonly holdsKmsKeys?: boolean | undefined;
}

/** What is read from the store before a cluster is built. */
export interface StoredCluster {
  readonly record: ClusterRecord;
  readonly hsms: readonly HsmRecord[];
  readonly ledger: KeyLedger;
  /** the password of KMS's user, if the cluster holds KMS keys */
  readonly kms: string | null;
}

export async function readCluster(
  { store, secrets, holdsKmsKeys }: ServedClusterOptions,
  id: ClusterId,
): Promise<StoredCluster> {
  const records = new ClusterRecords(store, id);
  const record = await records.cluster();
  const isForKms = record.origin === 'installation' || holdsKmsKeys === true;
  const [hsms, ledger, kms] = await Promise.all([
    records.hsms(),
    KeyLedger.open(store, id),
    // a cluster restored from a backup has the same KMS user and password as the original
    isForKms ? secrets.getPassword(getFamily(record), USERS.kms) : null,
  ]);
  return { record, hsms, ledger, kms };
}

/**
 * A cluster as any daemon has it: what reads and serves, and the changes that a follower forwards.
 * Only a `RunningCluster` has the other changes (DESIGN.md, "Serving and changing").
 */
export abstract class ServedCluster<S extends HsmSupervisor = HsmSupervisor> {
  readonly id: ClusterId;
  /** whether `vault` can be used */
  readonly holdsKmsKeys: boolean;
  readonly ledger: KeyLedger;
  readonly missingCopies: MissingCopies;
  /** undefined without fault injection */
  readonly faults: FaultInjector | undefined;
  /**
   * A password that `keyspan credentials` shows is changed on the HSMs first, and then stored.
   * No other such change, snapshot or restore may come in between.
   */
  readonly shownPasswordTurns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.changes_waiting_max,
    refusal: 'KeyspanRefused',
  });
  abstract readonly vault: VaultReader;
  abstract readonly keys: KeyFinder;
  abstract readonly objects: UserObjects;
  abstract readonly partitions: Partitions;
  abstract readonly users: UserReader;
  abstract readonly logins: Logins;
  abstract readonly mtls: Mtls;
  protected readonly state: ServedState;
  protected readonly supervisors = new WeakMap<Member, S>();
  protected stored: ClusterRecord;
  readonly #changed: ServedClusterOptions['changed'];
  #members: readonly Member[] = [];

  protected constructor(options: ServedClusterOptions, { record, ledger, kms }: StoredCluster) {
    const { store, secrets, log, changed } = options;
    const members = (): readonly Member[] => this.#members;
    this.id = record.id;
    this.holdsKmsKeys = kms !== null;
    this.ledger = ledger;
    this.missingCopies = new MissingCopies(ledger, members);
    this.stored = record;
    this.#changed = changed;
    this.state = {
      id: this.id,
      store,
      secrets,
      log,
      ledger,
      members,
      missingCopies: this.missingCopies,
      record: () => this.stored,
      needed: () => this.stored.availability,
      watermarkAt: (revision) => toWatermark(store, this.stored, revision),
    };
  }

  protected abstract supervise(hsm: WatchedHsm, member: Member): S;
  /** Brings an HSM into service. */
  protected abstract prepare(member: Member, channel: Channel): Promise<void>;

  get record(): ClusterRecord {
    return this.stored;
  }

  get members(): readonly Member[] {
    return this.#members;
  }

  /** @throws KeyspanError KeyspanUsage */
  member(id: string): Member {
    const member = this.#members.find((one) => one.id === id);
    if (!member)
      throw new KeyspanError('KeyspanUsage', `there is no HSM ${id}`, withKind('unknown-hsm'));
    return member;
  }

  /** Whether any HSM is active. */
  get isServing(): boolean {
    return this.members.some(({ channel }) => channel !== undefined);
  }

  /**
   * Whether the store is an old copy. If so, nothing is repaired or destroyed until the operator
   * adopts it. Only the leader finds this out.
   */
  get isStoreBehind(): boolean {
    return false;
  }

  get isStoreShared(): boolean {
    return this.state.store.isShared;
  }

  /** the number of creates that run or wait on this daemon */
  get creates(): number {
    return 0;
  }

  /**
   * Call it before answering from memory.
   * @throws KeyspanError VaultUnavailable if this daemon may have missed a change
   */
  requireCurrent(): void {}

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

  /** Reads the cluster's private key (PKCS #8). The caller wipes it. */
  async clusterKey(id: HsmKeyId): Promise<Uint8Array> {
    return await readClusterKey(this.members, id);
  }

  async status(): Promise<HsmStatus[]> {
    return await Promise.all(this.members.map((member) => fetchHsmStatus(member)));
  }

  /** Connects to the HSMs. */
  async start(): Promise<void> {
    for (const { supervisor } of this.#members) supervisor.start();
  }

  protected openKmsSession({ kms }: StoredCluster): ClusterSession {
    const session = this.logins.openAgain(USERS.kms, kms ?? '');
    if (kms === null) this.logins.logout(session);
    return session;
  }

  /** Adds an HSM without starting it. */
  protected add(record: HsmRecord): Member {
    const member = new Member(record, this.record.epoch);
    const hsm: WatchedHsm = {
      id: member.id,
      member,
      cluster: this.id,
      family: getFamily(this.record),
      intent: record.intent,
      log: this.state.log,
      prepare: (channel) => this.prepare(member, channel),
      joined: () => member.record.joined,
      hasOther: () => this.#members.some((one) => one !== member && one.supervisor.isHealthy),
      changed: (state) => this.changed(member, state),
    };
    this.supervisors.set(member, (member.supervisor = this.supervise(hsm, member)));
    this.#members = [...this.#members, member];
    return member;
  }

  protected changed(member: Member, state: HsmState): void {
    if (state === 'ACTIVE') {
      member.isNew = false;
      this.logins.attachLate(member);
    }
    this.#changed(member.id, state);
  }

  /** Applies a change of membership that has been stored. */
  protected apply(change: { record: ClusterRecord; join?: HsmRecord; leave?: HsmId }): void {
    const { record, join, leave } = change;
    this.stored = record;
    this.#members = this.#members.filter(({ id }) => id !== leave);
    for (const member of this.#members) member.epoch = record.epoch;
    if (leave) {
      this.logins.detach(leave);
      this.missingCopies.removeMember(leave);
      this.#changed(leave, undefined);
    }
    if (join) this.add(join).supervisor.start();
  }

  protected async disconnect(): Promise<void> {
    await Promise.all(this.#members.map(({ supervisor }) => supervisor[Symbol.asyncDispose]()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.disconnect();
    await this.ledger[Symbol.asyncDispose]();
  }
}
