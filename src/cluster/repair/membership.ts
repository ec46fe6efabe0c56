import { joinParts, type CommitPart } from '../../core/commit.js';
import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';

import { withKind } from '../../core/errors/detail.js';
import { timedOut } from '../../core/errors/timeout.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import { newEniId, type BackupId, type HsmId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Condition } from '../../core/tasks/condition.js';
import type { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import { TaskQueue } from '../../core/tasks/queue.js';

import { KEY_COPIES } from '../../protocol/cloudhsm/removal-rules.js';
import type { LostKey } from '../../protocol/keyspan/repair-actions.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { ClusterRecord, HsmRecord } from '../records/cluster.js';
import { emptiestAz, isZoneInRegion, newHsm, replacementFor } from '../records/new-hsm.js';
import type { Member } from '../records/member.js';
import type { Eni } from '../records/eni-addresses.js';
import type { Replicator } from '../keys/replicator.js';
import type { UserTable } from '../sessions/user-table.js';
import type { HsmHost } from '../startup/hsm-host.js';
import { discardLost, examineForLost, type DiscardRequest } from './lost-keys.js';
import type { KeyCopier } from './key-copier.js';
import { findUnderReplicatedKeys } from './under-replicated-keys.js';
import { ShownMembers } from './shown-members.js';
import type { TokenRepair } from './token-repair.js';

export interface MembershipOptions extends ClusterState {
  readonly host: HsmHost;
  readonly replicator: Replicator;
  readonly copier: KeyCopier;
  readonly tokens: TokenRepair;
  readonly users: UserTable;
  readonly progress: Condition;
  /** finds a free ENI */
  readonly freeEni: (taken: readonly Eni[]) => Promise<Eni>;
  /** serializes adding HSMs across all clusters, because they share limits and addresses */
  readonly joinQueue: KeyedQueue;
  /** applies a change to the running cluster */
  readonly applyChange: (change: {
    record: ClusterRecord;
    join?: HsmRecord;
    leave?: HsmId;
  }) => void;
  /** see `RunningCluster` */
  readonly omitGivenUp: (keys: readonly HsmKeyId[]) => HsmKeyId[];
  /** backs the cluster up after an HSM has joined, or has left others behind. It never rejects */
  readonly membersChanged: () => Promise<void>;
}

/** An HSM to add. It is disposed once it has been added or refused. */
export interface NewHsm extends Disposable {
  readonly record: HsmRecord;
  /** committed together with the record */
  readonly part: CommitPart;
}

/**
 * Changes the membership of a cluster, one HSM at a time. Each change is one commit that raises the
 * epoch. An HSM's directory is deleted only after the others have proved that they hold every live
 * key and every user.
 */
export class Membership {
  readonly shown = new ShownMembers();
  readonly #options: MembershipOptions;
  readonly #turns = new TaskQueue({ concurrent: 1, waiting: 64, refusal: 'KeyspanRefused' });

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** Whether an HSM is joining or leaving. */
  get isBusy(): boolean {
    const isAnyLeaving = this.#options.members().some(({ record }) => record.leaveMs !== null);
    return isAnyLeaving || this.shown.joining.size > 0 || this.#turns.depth > 0;
  }

  /**
   * Adds an HSM and waits until it is active.
   * @param az by default the zone with the fewest HSMs
   */
  add(az?: string): Promise<Member> {
    return this.#turns.run(async () => {
      const id = await this.#options.joinQueue.run('', async () => {
        const newHsmRecord = await this.#newHsmIn(az);
        await this.#change({ join: newHsmRecord });
        return newHsmRecord.id;
      });
      return await this.#completeJoin(id);
    });
  }

  async #newHsmIn(az: string | undefined): Promise<HsmRecord> {
    const { members, freeEni, record } = this.#options;
    if (members().length >= LIMITS.hsms_per_cluster_max) {
      const message = `A cluster can have at most ${LIMITS.hsms_per_cluster_max} HSMs.`;
      throw new KeyspanError('KeyspanRefused', message);
    }
    const zone = az ?? emptiestAz(record(), members());
    if (!isZoneInRegion(record().region, zone)) {
      const message = `${zone} is not an availability zone of ${record().region}`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    if (record().restoreFrom === null) this.#requireSource();
    const eni = await freeEni(
      members().map(({ record: { eniIp: ip, eniPort: port } }) => ({ ip, port })),
    );
    return newHsm({ az: zone, subnetId: record().subnets[zone], eni, eniId: newEniId() });
  }

  /**
   * Adds an HSM, which starts in the background. The first one founds the cluster.
   * @param prepare checks the limits and places the HSM
   */
  enter(prepare: () => Promise<NewHsm>): Promise<HsmId> {
    return this.#turns.run(async () => {
      const { members, record, joinQueue } = this.#options;
      const id = await joinQueue.run('', async () => {
        using hsm = await prepare();
        // during a restore no source is needed, because additional HSMs wait for the first one
        if (members().length > 0 && record().restoreFrom === null) this.#requireSource();
        await this.#change({ join: hsm.record, part: hsm.part });
        return hsm.record.id;
      });
      this.#completeJoin(id).catch((error: unknown) => {
        if (this.#isBeingDeleted(id)) return;
        this.#options.log.warn({ err: error, hsm: id }, 'a new HSM is not active yet');
      });
      return id;
    });
  }

  /**
   * Removes the only HSM of a cluster that has not been activated.
   * @param also makes additional changes to the cluster record
   */
  removeLast(id: HsmId, also: (record: ClusterRecord) => ClusterRecord): Promise<void> {
    return this.#turns.run(async () => {
      const member = this.#find(id);
      if (this.#options.members().length > 1) return await this.#leaveGracefully(member);
      await this.#change({ leave: member, also });
    });
  }

  /**
   * Removes the last HSM of a cluster that has keys. The next HSM will be restored from a backup.
   * @param save returns a backup that contains all live keys
   */
  retire(id: HsmId, save: () => Promise<BackupId>): Promise<void> {
    return this.#turns.run(async () => {
      const member = this.#find(id);
      if (this.#options.members().length > 1) return await this.#leaveGracefully(member);
      const prepare = async (): Promise<BackupId> => {
        const backup = await save();
        await this.#options.step?.('leave.proved');
        return backup;
      };
      const commit = (restoreFrom: BackupId): Promise<void> =>
        this.#change({ leave: member, also: (record) => ({ ...record, restoreFrom }) });
      const refusal = (): KeyspanError => unavailableError('last-hsm-leaving');
      await this.#withoutCreates(member, () =>
        this.#options.gate.whileClosed(refusal, { prepare, commit }),
      );
    });
  }

  /** Gives up HSMs that are lost for good. The next HSM will be restored from the backup. */
  abandonAll(restoreFrom: BackupId | null): Promise<void> {
    return this.#turns.run(async () => {
      const { members } = this.#options;
      const also = (record: ClusterRecord): ClusterRecord => ({ ...record, restoreFrom });
      for (const leave of members()) {
        await this.#change({ leave, lost: true, ...(members().length === 1 && { also }) });
      }
    });
  }

  /**
   * Replaces every HSM in one commit, and sets their tokens aside. The new ones start in the
   * background, and join from the backup.
   * @param moved gets the new path of each token's folder
   */
  restoreAll(restoreFrom: BackupId, moved: (folder: string) => void): Promise<void> {
    return this.#turns.run(async () => {
      const { id, members, host, secrets, clusterRecords, applyChange, step } = this.#options;
      const changes = members().map((member) => ({ member, join: replacementFor(member) }));
      for (const { member } of changes) {
        member.supervisor.setIntent('kill');
        await member.supervisor[Symbol.asyncDispose]();
        const folder = await host.setAside?.(member.id);
        if (folder !== undefined) moved(folder);
      }
      const parts = changes.map(({ member, join }) => {
        const records = { record: join, secret: secrets.newPins(id, join.id) };
        return clusterRecords.replacing(this.#options.record(), member.id, records);
      });
      const record = await clusterRecords.changeMembership({
        part: joinParts(...parts),
        also: (now) => ({ ...now, restoreFrom }),
      });
      await step?.('member.committed');
      for (const { member, join } of changes) applyChange({ record, join, leave: member.id });
    });
  }

  /**
   * @param together the HSMs that are removed with it, which therefore need not hold anything
   * @throws KeyspanError KeyspanRefused unless the other HSMs hold every live key and user
   */
  remove(id: HsmId, together: readonly Member[] = []): Promise<void> {
    return this.#turns.run(async () => {
      await this.#leaveGracefully(this.#find(id), together);
    });
  }

  /** Whether an HSM is gone, or DeleteHsm has scheduled its deletion. */
  #isBeingDeleted(id: HsmId): boolean {
    const member = this.#options.members().find((one) => one.id === id);
    return !member || member.record.leaveMs !== null;
  }

  #leaveGracefully(member: Member, together?: readonly Member[]): Promise<void> {
    return this.#leave(member, () => this.#change({ leave: member }), together);
  }

  /** Replaces an HSM once its keys have been copied. The new HSM has a new id and the same ENI. */
  replace(id: HsmId): Promise<Member> {
    return this.#turns.run(async () => {
      const member = this.#find(id);
      const newHsmRecord = replacementFor(member);
      await this.#leave(member, () => this.#change({ join: newHsmRecord, leave: member }));
      return await this.#completeJoin(newHsmRecord.id);
    });
  }

  /** Destroys an HSM and its token, as if its hardware had failed, and replaces it. */
  wipe(id: HsmId): Promise<Member> {
    return this.#turns.run(async () => {
      const member = this.#find(id);
      this.#requireSource(member);
      const newHsmRecord = replacementFor(member);
      await this.#change({ join: newHsmRecord, leave: member, lost: true });
      return await this.#completeJoin(newHsmRecord.id);
    });
  }

  /**
   * Called when an HSM enters service. The request that added it may be gone by then, because it
   * timed out or its daemon died.
   */
  hsmActive(): void {
    const { record, log } = this.#options;
    if (record().availability === KEY_COPIES) return;
    this.#turns
      .run(() => this.#raiseAvailability())
      .catch((err: unknown) => log.warn({ err }, 'one copy of a new key still counts as enough'));
  }

  /** Runs between changes, because a key is lost only if none of the members has it. */
  discardLost(request: DiscardRequest): Promise<LostKey[]> {
    return this.#turns.run(() => discardLost(this.#options, request));
  }

  /** Deletes the leftover directories of HSMs that were removed just before a daemon crash. */
  async finishRemovals(): Promise<void> {
    for (const id of await this.#options.clusterRecords.removed()) await this.#erase(id);
  }

  #find(id: HsmId): Member {
    const member = this.#options.members().find((one) => one.id === id);
    if (!member)
      throw new KeyspanError('KeyspanUsage', `there is no HSM ${id}`, withKind('unknown-hsm'));
    return member;
  }

  /** Finds another HSM that has the masking keys, which a new HSM needs in order to join. */
  #requireSource(except?: Member): Member {
    const source = this.#options.members().find((one) => one !== except && one.isReachable);
    if (source) return source;
    throw new KeyspanError('KeyspanRefused', 'No other HSM is available to hand over the keys.');
  }

  /**
   * Removes an HSM once its keys have been copied to the others and verified. If that fails, the
   * HSM remains a normal member.
   */
  async #leave(
    member: Member,
    change: () => Promise<void>,
    together: readonly Member[] = [],
  ): Promise<void> {
    const { members, tokens, users, step } = this.#options;
    this.#requireSource(member);
    await this.#withoutCreates(member, async () => {
      const staying = members().filter((one) => one !== member && !together.includes(one));
      const sound = await this.#repairTokens(staying);
      // an HSM that is out of service takes no working copy with it, so only active ones count
      const counted = member.channel ? staying : staying.filter(({ channel }) => channel);
      const short = await this.#listUnderReplicated(counted, sound);
      this.#requireGivenUp(short);
      await tokens.requireUsersOn(sound, member);
      users.requirePoliciesOn(sound, member);
      await step?.('leave.proved');
      // a deletion may have been cancelled meanwhile, or an HSM with the key may be back
      this.#requireGivenUp(short);
      await change();
    });
  }

  async #withoutCreates(member: Member, work: () => Promise<void>): Promise<void> {
    const { replicator, copier, members } = this.#options;
    member.isLeaving = true;
    try {
      await replicator.settled(deadlineIn(2 * LIMITS.request_timeout_ms));
      await work();
    } catch (error) {
      member.isLeaving = false;
      // the HSM stays, so give it the keys that were created in the meantime
      if (member.channel && members().includes(member)) await copier.catchUp(member);
      throw error;
    }
  }

  /** @returns the HSMs that are serving with an intact token afterwards */
  async #repairTokens(members: readonly Member[]): Promise<Member[]> {
    const serving = members.filter(({ channel }) => channel);
    const isSound = await Promise.all(serving.map((member) => this.#options.tokens.repair(member)));
    return serving.filter((_, at) => isSound[at]);
  }

  /**
   * Lists the live keys of which the remaining HSMs prove too few copies, except those that are
   * lost already. Keys created from now on need no check, because the departing HSM does not count
   * towards their availability.
   */
  async #listUnderReplicated(
    staying: readonly Member[],
    sound: readonly Member[],
  ): Promise<HsmKeyId[]> {
    const { copier, ledger, record, members } = this.#options;
    await ledger.refresh();
    const isLive = (key: HsmKeyId): boolean => ledger.get(key)?.state === 'live';
    const keys = [...ledger.all()].flatMap(([key]) => (isLive(key) ? key : []));
    const holdings = await Promise.all(sound.map((other) => copier.catchUp(other)));
    const held = new Map(sound.map((other, at) => [other, holdings[at]]));
    const hsms = staying.map((other) => ({ machine: other.machine, held: held.get(other) }));
    const underReplicated = findUnderReplicatedKeys(keys, hsms, record().availability).filter(
      isLive,
    );
    if (underReplicated.length === 0) return [];
    const lost = await examineForLost(members(), copier);
    return underReplicated.filter((key) => !lost.has(key));
  }

  #requireGivenUp(underReplicated: readonly HsmKeyId[]): void {
    const { members, omitGivenUp } = this.#options;
    const short = omitGivenUp(underReplicated).length;
    if (short === 0) return;
    const absent = members().flatMap(({ id, channel }) => (channel ? [] : id));
    const advice = absent.length > 0 ? `Start ${absent.join(', ')}` : 'Run keyspan cluster check';
    const message = `The other HSMs have too few copies of ${short} live keys. ${advice}.`;
    throw new KeyspanError('KeyspanRefused', message);
  }

  async #change(change: {
    join?: HsmRecord;
    leave?: Member;
    /** simulate a hardware failure */
    lost?: boolean;
    part?: CommitPart;
    also?: (record: ClusterRecord) => ClusterRecord;
  }): Promise<void> {
    const { clusterRecords, secrets, id, applyChange: adopt, age, members } = this.#options;
    const { join: newHsmRecord, leave, also, part } = change;
    age.requireCurrent();
    const record = await clusterRecords.changeMembership({
      alone: members().length === 2 && newHsmRecord === undefined,
      ...(newHsmRecord && {
        join: { record: newHsmRecord, secret: secrets.newPins(id, newHsmRecord.id) },
      }),
      ...(leave && { leave: leave.id }),
      // a replacement takes over the interface
      ...(leave && !newHsmRecord && { deletedEni: leave.record.eniId }),
      ...(part && { part }),
      ...(also && { also }),
    });
    await this.#options.step?.('member.committed');
    if (leave) {
      leave.isLeaving = true;
      if (!change.lost) await endAudit(leave);
      // no need for a graceful stop, because its token is about to be deleted
      leave.supervisor.setIntent('kill');
      await leave.supervisor[Symbol.asyncDispose]();
    }
    adopt({
      record,
      ...(newHsmRecord && { join: newHsmRecord }),
      ...(leave && { leave: leave.id }),
    });
    await this.#finishChange(newHsmRecord, leave);
  }

  /** Call it as soon as the change is applied. `#completeJoin` must follow for a new HSM. */
  async #finishChange(join: HsmRecord | undefined, leave: Member | undefined): Promise<void> {
    const { members, membersChanged, step } = this.#options;
    const { joining, departed } = this.shown;
    const isRemoval = leave && !join && members().length > 0;
    if (join) joining.add(join.id);
    if (isRemoval) departed.add(leave);
    try {
      await step?.('member.adopted');
      if (leave) await this.#erase(leave.id);
      if (isRemoval) await membersChanged();
    } catch (error) {
      if (join) joining.delete(join.id);
      throw error;
    } finally {
      if (leave) departed.delete(leave);
    }
  }

  async #erase(id: HsmId): Promise<void> {
    // the note stays until the HSM's machine can be reached
    if (!(await this.#options.host.erase(id))) return;
    await this.#options.step?.('member.erased');
    await this.#options.clusterRecords.forgetRemoved(id);
  }

  async #completeJoin(id: HsmId): Promise<Member> {
    try {
      const member = await this.#waitUntilInService(id);
      await this.#raiseAvailability();
      await this.#options.membersChanged();
      return member;
    } finally {
      this.shown.joining.delete(id);
      this.#options.progress.notify();
    }
  }

  /**
   * Waits until a new HSM shows as active.
   * @throws KeyspanError KeyspanRefused if the HSM is deleted first; KeyspanDeadlineExceeded
   */
  async waitUntilActive(id: HsmId): Promise<Member> {
    const member = await this.#waitUntilInService(id);
    while (this.shown.joining.has(id)) await this.#options.progress.wait(LIMITS.hsm_recheck_ms);
    return member;
  }

  /** The deadline is extended for as long as the HSM keeps receiving keys. */
  async #waitUntilInService(id: HsmId): Promise<Member> {
    let deadline = deadlineIn(LIMITS.work_timeout_ms);
    const member = this.#options.members().find((one) => one.id === id);
    if (!member) throw deletedWhileJoining(id);
    for (let copied = 0; !member.channel;) {
      if (this.#isBeingDeleted(id)) throw deletedWhileJoining(id);
      if (member.copied > copied) deadline = deadlineIn(LIMITS.work_timeout_ms);
      copied = member.copied;
      if (hasPassed(deadline)) {
        const reason = member.supervisor.reason ?? 'it is not active yet';
        const what = `${id} is still joining in the background: ${reason}. It made no progress`;
        throw timedOut('KeyspanDeadlineExceeded', { what, limitMs: LIMITS.work_timeout_ms });
      }
      await this.#options.progress.wait(LIMITS.hsm_recheck_ms);
    }
    return member;
  }

  /** Goes back to requiring two copies of new keys once two HSMs are active. */
  async #raiseAvailability(): Promise<void> {
    const { clusterRecords, record, applyChange: adopt, members } = this.#options;
    const serving = members().filter(({ channel }) => channel);
    if (record().availability === KEY_COPIES || serving.length < KEY_COPIES) return;
    const raise = (now: ClusterRecord): ClusterRecord => ({ ...now, availability: KEY_COPIES });
    adopt({ record: await clusterRecords.changeCluster(raise) });
  }
}

function deletedWhileJoining(id: HsmId): KeyspanError {
  const message = `Another request asked to delete ${id} before it had finished joining.`;
  return new KeyspanError('KeyspanRefused', message);
}

/** Writes the final entry of an HSM's audit log, if the HSM responds. */
async function endAudit(member: Member): Promise<void> {
  const deadline = deadlineIn(LIMITS.status_timeout_ms);
  await member.ask('leave', {}, deadline).catch(() => undefined);
}
