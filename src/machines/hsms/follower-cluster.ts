import type { ServedState } from '../../cluster/keys/cluster-state.js';
import type { ClusterRecord, HsmRecord } from '../../cluster/records/cluster.js';
import { Member } from '../../cluster/records/member.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import {
  readCluster,
  ServedCluster,
  type ServedClusterOptions,
  type StoredCluster,
} from '../../cluster/served-cluster.js';
import type { ForwardedUsers, UserChangeRequest } from '../../cluster/sessions/cluster-session.js';
import { Logins } from '../../cluster/sessions/logins.js';
import { UserReader } from '../../cluster/sessions/user-reader.js';
import { VaultReader } from '../../cluster/sessions/vault-reader.js';
import type { WatchedHsm } from '../../cluster/startup/hsm-host.js';
import { Mtls } from '../../cluster/trust/mtls.js';
import type { ObjectIds, ObjectPlan } from '../../cluster/users/object-plans.js';
import { KeyFinder } from '../../cluster/users/user-keys.js';
import {
  UserObjects,
  type MayDestroy,
  type ObjectChange,
  type Prepare,
} from '../../cluster/users/user-objects.js';
import { newCall, type Call } from '../../core/call.js';
import { deadlineIn } from '../../core/deadline.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId, HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Channel } from '../../cluster/supervision/channel.js';
import { currentRevision } from '../../store/revision.js';
import type { ReadLease } from '../leases/read-lease.js';
import { decodeError } from '../peers/messages.js';
import type { LeaderView } from '../records/records.js';
import { FollowingLink } from './following-link.js';
import { FollowerPartitions } from './follower-partitions.js';
import type { ClusterLeader } from './forwarded-changes.js';
import type { LinkOptions } from './hsm-link.js';
import { isUserObject } from './view-publisher.js';

export interface FollowerOptions extends Pick<LinkOptions, 'access' | 'roster'> {
  readonly lease: ReadLease;
  readonly reachLeader: (cluster: ClusterId) => ClusterLeader;
}

type Options = ServedClusterOptions & FollowerOptions;
type FollowerState = ServedState & { readonly leader: ClusterLeader };

/** A cluster that the leader runs. It has none of the parts that replicate, commit or repair. */
export class FollowerCluster extends ServedCluster<FollowingLink> {
  readonly keys = new KeyFinder(this.state);
  readonly mtls = new Mtls(this.state.members);
  readonly vault: VaultReader;
  readonly objects: FollowerObjects;
  readonly partitions: FollowerPartitions;
  readonly users: FollowerUsers;
  readonly logins: Logins;
  /** its records were read no later than at this revision */
  openedAt = 0;
  readonly #options: FollowerOptions;
  /** the last view that was applied */
  #view: LeaderView | undefined;

  private constructor(options: Options, stored: StoredCluster) {
    super(options, stored);
    const state = { ...this.state, leader: options.reachLeader(this.id) };
    const requireCurrent = (): void => this.requireCurrent();
    this.#options = options;
    this.objects = new FollowerObjects(state);
    this.partitions = new FollowerPartitions({ ...state, requireCurrent });
    this.users = new FollowerUsers(state);
    this.logins = new Logins({ ...state, users: this.users });
    this.vault = new VaultReader({ ...state, session: this.openKmsSession(stored) });
    for (const hsm of stored.hsms) this.add(hsm);
  }

  static async open(options: Options, id: ClusterId): Promise<FollowerCluster> {
    const cluster = new FollowerCluster(options, await readCluster(options, id));
    cluster.openedAt = await currentRevision(options.store);
    return cluster;
  }

  override requireCurrent(): void {
    if (!this.#options.lease.isHeld) throw unavailableError('cut-off');
  }

  protected supervise(hsm: WatchedHsm): FollowingLink {
    const { access, roster, lease } = this.#options;
    return new FollowingLink({ hsm, access, roster, term: 0 }, lease);
  }

  /** Logs in on an HSM that the leader has already brought up to date. */
  protected async prepare(member: Member, channel: Channel): Promise<void> {
    const password = await this.state.secrets.getPassword(this.id, USERS.appliance);
    const user = { username: USERS.appliance, password, isRepeated: true };
    member.appliance = await Member.login(channel, user, deadlineIn(LIMITS.request_timeout_ms));
    await this.users.reload([]);
    await this.logins.attach(member, channel);
  }

  /** Takes over the records that the leader has stored. */
  follow(record: ClusterRecord, hsms: readonly HsmRecord[]): void {
    const left = this.members.filter(({ id }) => !hsms.some((hsm) => hsm.id === id));
    for (const { id, supervisor } of left) {
      void supervisor[Symbol.asyncDispose]();
      this.apply({ record, leave: id });
    }
    this.apply({ record });
    for (const hsm of hsms) {
      const member = this.members.find(({ id }) => id === hsm.id);
      if (member) member.follow(hsm);
      else this.apply({ record, join: hsm });
    }
  }

  /**
   * @param view undefined if no HSM is to be trusted
   * @returns the users to reload, where undefined stands for all
   */
  applyView(view: LeaderView | undefined): (string | undefined)[] {
    const users = view && view !== this.#view ? this.#applyChanges(view) : [];
    for (const member of this.members) this.supervisors.get(member)?.follow(view?.hsms[member.id]);
    return users;
  }

  #applyChanges(view: LeaderView): (string | undefined)[] {
    const before = this.#view;
    this.#view = view;
    const hsms = Object.entries(view.hsms);
    this.missingCopies.replace(hsms.map(([id, hsm]) => [id as HsmId, hsm.missing as HsmKeyId[]]));
    this.mtls.adopt(view.mtls);
    if (!before) return [];
    const isNext = before.term === view.term && before.serial + 1 === view.serial;
    const listAll = (): HsmKeyId[] =>
      [...this.ledger.all().keys()].filter((id) => isUserObject(this, id));
    // the ledger shows a change before the HSMs have it, so the leader reports it once more
    this.objects.settled(isNext ? (view.changedKeys as HsmKeyId[]) : tryOr(listAll, []));
    const users = Object.entries(view.changedUsers);
    for (const [name, endsLogins] of users) if (endsLogins) this.logins.end(name);
    const names = users.map(([name]) => name || undefined);
    // an HSM that has caught up no longer lacks the changes that the table of users listed for it
    const hasCaughtUp = hsms.some(
      ([id, hsm]) => hsm.isCurrent && before.hsms[id]?.isCurrent === false,
    );
    return !isNext || hasCaughtUp ? [...names, undefined] : names;
  }
}

class FollowerObjects extends UserObjects<FollowerState> {
  protected createOnTokens({ make, ...plan }: ObjectPlan, call: Call): Promise<ObjectIds[]> {
    return this.options.leader.change('createObjects', call, plan, make);
  }

  protected changeOnTokens(change: ObjectChange, run: Prepare, call: Call): Promise<void> {
    return this.options.leader.change('changeObject', call, change, run);
  }

  protected deleteOnTokens(id: HsmKeyId, run: MayDestroy, call: Call): Promise<void> {
    return this.options.leader.change('deleteObject', call, id, run);
  }
}

class FollowerUsers extends UserReader<FollowerState> implements ForwardedUsers {
  /** Reads the table again after the leader has changed these users. */
  async reload(usernames: readonly (string | undefined)[]): Promise<void> {
    await this.read();
    for (const username of usernames) this.announce({ username });
  }

  async forward(request: UserChangeRequest): Promise<PromiseSettledResult<unknown>[]> {
    return (await this.options.leader.change('changeUser', newCall(), request)).map((outcome) =>
      'value' in outcome
        ? { status: 'fulfilled', value: outcome.value }
        : { status: 'rejected', reason: decodeError(outcome.error) },
    );
  }

  async syncLock(username: string): Promise<void> {
    const call = newCall(LIMITS.peer_call_timeout_ms);
    await this.options.leader.change('syncLock', call, username).catch(() => undefined);
  }
}
