import { isDeepStrictEqual } from 'node:util';
import { equalConstantTime } from '../../core/bytes.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { OLD_STORE_ADVICE } from '../../core/recovery/recovery-advice.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import type { Policies } from '../../protocol/hsm/quorum-frames.js';
import { retryOnConflict } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { FailedLogins } from './failed-logins.js';
import { isAlreadyDone } from './failures.js';
import { queryAllHsms, type Answer } from './hsm-queries.js';
import {
  encodeTable,
  expectedState,
  findRepairedUser,
  listReplacedUsers,
  stateAfter,
  upToDate,
  type AffectedUser,
  type Change,
  type MemberState,
  type Table,
} from './stored-users.js';
import { UserReader } from './user-reader.js';
import { isSameMtls, type Mtls } from '../trust/mtls.js';
import type { Member } from '../records/member.js';
import { USERS } from '../records/new-cluster.js';

/** The result of a change on one HSM. */
export interface ChangeOutcome<Op extends HsmOperation> {
  readonly hsm: HsmId;
  readonly outcome: PromiseSettledResult<HsmResults[Op]>;
  /** whether the HSM is hung and did not respond */
  readonly isHung: boolean;
}

export interface UserTableOptions extends ClusterState {
  /** the table carries the policy for mutual TLS, which it must take from an HSM that is current */
  readonly mtls: Pick<Mtls, 'isOutdatedOn' | 'refresh'>;
  /** throws in limited-write mode */
  readonly requireWritable: () => void;
}

type Extracted = HsmResults['users-extract'];
type Applied = HsmResults['users-apply'];

/** The lowest watermark, for a copy of the users that is not going to be the stored one. */
const ANY_STAMP = 1;

type Commit = (part: CommitPart) => Promise<void>;

/**
 * Distributes acknowledged user changes to the HSMs that did not take part in them. Each active HSM
 * accepts or rejects a change independently. An HSM that joins, crashed or hung gets all users from
 * an encrypted copy in the store before it becomes active. As in CloudHSM, an HSM that the operator
 * stopped, or that failed the change, keeps its old users: it is reported, and the affected user
 * cannot log in there until the change is repeated.
 */
export class UserTable extends UserReader<UserTableOptions> {
  /** serialized, so that all HSMs apply changes in the same order */
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.user_changes_waiting_max,
    refusal: 'HsmBusy',
  });
  readonly failedLogins = new FailedLogins((counted) => this.#recountFailures(counted));
  /** the HSMs that have missed the lock of the default crypto-user, but no other change to it */
  readonly #missedOnlyLock = new Set<HsmId>();

  /** The users whose changes an HSM has missed. */
  missedOn(hsm: HsmId): readonly string[] {
    return this.table?.hsms[hsm]?.missed ?? [];
  }

  /** Whether the store lists an HSM as having missed a change to quorum values or mutual TLS. */
  hasMissedPolicies(hsm: HsmId): boolean {
    return this.table?.hsms[hsm]?.missedPolicies ?? false;
  }

  /** Like `hasMissedPolicies`, but also for tables of version 1, which list no such HSM. */
  lacksPolicies(hsm: HsmId): boolean {
    return this.hasMissedPolicies(hsm) || this.options.mtls.isOutdatedOn(hsm);
  }

  /** @throws KeyspanError KeyspanRefused if only the leaving HSM has the current policies */
  requirePoliciesOn(staying: readonly Member[], leaving: Member): void {
    if (this.lacksPolicies(leaving.id)) return;
    if (staying.length === 0 || staying.some(({ id }) => !this.lacksPolicies(id))) return;
    const message =
      'The other HSMs lack a change to the quorum values or mutual TLS. ' +
      'Repeat the command that changed them, or start or add an HSM.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  /**
   * Reads the stored policy of mutual TLS. Undefined if there is none, or the store is an old copy.
   * @param reader decrypts a table of version 1
   */
  async readMtls(reader?: HsmId): Promise<MtlsPolicy | undefined> {
    const { table } = await this.read();
    if (!table || this.options.age.isBehind) return undefined;
    if (table.mtls || reader === undefined) return table.mtls;
    return (await this.#open(table, reader)).mtls;
  }

  /** Has an HSM decrypt the policies in a table. */
  async #open({ sealed }: Table, reader: HsmId): Promise<Policies> {
    return (await this.#seal([reader], () => ({ stamp: ANY_STAMP, earlier: sealed }))).policies;
  }

  /** Exports an HSM's users with the changes that it has missed. Undefined if it missed none. */
  async completeUsers(hsm: HsmId): Promise<Uint8Array | undefined> {
    const { table } = await this.read();
    const fields = this.#fillGaps(table, hsm);
    if (!fields || this.options.age.isBehind) return undefined;
    return (await this.#seal([hsm], () => ({ stamp: ANY_STAMP, ...fields }))).sealed;
  }

  /**
   * Makes an export take what its source has missed from the stored table.
   * @param changed a user whose change the source has just made
   */
  #fillGaps(
    table: Table | undefined,
    source: HsmId,
    changed?: string,
  ): Omit<HsmFields<'users-extract'>, 'stamp'> | undefined {
    const missed = this.missedOn(source).filter((user) => user !== changed);
    const missedPolicies = this.lacksPolicies(source);
    if (!table || (missed.length === 0 && !missedPolicies)) return undefined;
    return { earlier: table.sealed, missed, missedPolicies };
  }

  /** The stored users, and the state that an HSM should have. Undefined if none are stored. */
  async expectedOn(
    hsm: HsmId,
  ): Promise<(Omit<MemberState, 'missedPolicies'> & Pick<Table, 'sealed'>) | undefined> {
    const { table } = await this.read();
    if (!table) return undefined;
    const { stamp, missed } = expectedState(table, hsm);
    return { sealed: table.sealed, stamp, missed };
  }

  /** Runs `work` while no user is being changed. */
  betweenChanges<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work);
  }

  /**
   * @param run makes the change on each active HSM
   * @param affected filled in by `run`
   * @param deletes the user whom `run` tries to delete
   * @returns the results, omitting hung HSMs if another HSM made the change
   * @throws KeyspanError KeyspanRefused if an HSM may come back without the change, or if all
   * active HSMs have outdated policies, which might let them accept it without approvals
   */
  change<Op extends HsmOperation>(
    run: () => Promise<readonly ChangeOutcome<Op>[]>,
    affected: AffectedUser,
    deletes?: string,
  ): Promise<readonly PromiseSettledResult<HsmResults[Op]>[]> {
    const { gate, requireWritable } = this.options;
    const change = async (): Promise<PromiseSettledResult<HsmResults[Op]>[]> => {
      requireWritable();
      this.#requireCurrentPolicies();
      const outcomes = await this.#runChange(run, affected, deletes);
      await this.options.step?.('users.changed');
      const isDone = outcomes.some(({ outcome }) => outcome.status === 'fulfilled');
      // a hung HSM counts as offline, but one that died counts as failed, because the change may
      // have killed it
      const answered = isDone ? outcomes.filter(({ isHung }) => !isHung) : outcomes;
      const selectHsmIds = (is: (outcome: PromiseSettledResult<unknown>) => boolean): HsmId[] =>
        answered.flatMap(({ hsm, outcome }) => (is(outcome) ? [hsm] : []));
      const having = [
        ...selectHsmIds(({ status }) => status === 'fulfilled'),
        ...selectHsmIds(isAlreadyDone),
      ];
      const failed = selectHsmIds(
        (outcome) => outcome.status === 'rejected' && !isAlreadyDone(outcome),
      );
      // store it even if all HSMs already had the change, because an earlier daemon may have died
      // before this step
      const isMade = isDone || (having.length > 0 && failed.length === 0);
      if (isMade && affected.username === USERS.cryptoUser) this.#missedOnlyLock.clear();
      if (isMade) await this.#storeAndDistribute({ ...affected, having, failed });
      return answered.map(({ outcome }) => outcome);
    };
    return this.#turns.run(() => gate.pass(change));
  }

  #runChange<T>(run: () => Promise<T>, affected: AffectedUser, deletes?: string): Promise<T> {
    const { keyUsers } = this.options;
    if (deletes === undefined) return run();
    return keyUsers.whileRemoving(deletes, async () => {
      const outcomes = await run();
      if (affected.endsLogins) keyUsers.noteRemoved([deletes]);
      return outcomes;
    });
  }

  #requireCurrentPolicies(): void {
    const serving = this.#serving();
    if (serving.length === 0 || serving.some((id) => !this.lacksPolicies(id))) return;
    const message =
      'The HSMs in service missed a change to the quorum values or mutual TLS. ' +
      'Start an HSM that has it, or add an HSM.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  /**
   * Stores and distributes a change that these HSMs already have.
   * @throws the same errors as `change`
   */
  storeChange(having: readonly HsmId[]): Promise<void> {
    return this.#turns.run(() => this.#storeAndDistribute({ having }));
  }

  /**
   * Exports all users from one HSM in encrypted form.
   * @param saveRest saves their keys, while no user is being changed
   */
  save<T>(saveRest: (users: Uint8Array) => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      const { table } = await this.read();
      const stamp = await this.options.age.now();
      const how = (source: HsmId): HsmFields<'users-extract'> => ({
        stamp,
        ...this.#fillGaps(table, source),
      });
      return await saveRest((await this.#seal(this.#rank(this.#serving()), how)).sealed);
    });
  }

  /**
   * Gives every HSM the users that `save` returned, also those that the operator stopped. Logins of
   * unchanged users continue.
   * @param unchanged users who stay as they are
   * @param commit commits the users together with the rest of the snapshot
   * @throws as `change`; VaultUnavailable
   */
  restoreUsers(earlier: Uint8Array, unchanged: readonly string[], commit: Commit): Promise<void> {
    const { keyUsers } = this.options;
    const restore = async (): Promise<void> => {
      const change = { having: [], taken: { earlier, unchanged } };
      const table = await this.#store(change, commit);
      await this.options.step?.('users.kept');
      keyUsers.noteRemoved(listReplacedUsers(await this.#distribute(table, change)));
    };
    return this.#turns.run(async () => {
      await keyUsers.whileRemoving(undefined, restore);
      this.failedLogins.noteRestore();
      await this.options.mtls.refresh();
    });
  }

  /** Sorts HSMs as sources of the users, best first. */
  #rank(hsms: readonly HsmId[]): HsmId[] {
    return hsms
      .toSorted((a, b) => this.missedOn(a).length - this.missedOn(b).length)
      .sort((a, b) => Number(this.lacksPolicies(a)) - Number(this.lacksPolicies(b)));
  }

  #serving(): HsmId[] {
    return this.options.members().flatMap(({ id, channel }) => (channel ? [id] : []));
  }

  /**
   * Called after the HSMs refused a password. If they locked the user, stores the lock for HSMs
   * that return or lose the user's record, and keeps the user off HSMs that were stopped.
   */
  async syncLock(name: string, sender?: Sender): Promise<void> {
    const username = name.toLowerCase();
    const { members, log } = this.options;
    if (username === USERS.cryptoUser) this.failedLogins.add(sender);
    const serving = members().filter(({ channel }) => channel);
    const isLocked = ({ result }: Answer<HsmResults['user-list']>): boolean =>
      result.users.some((user) => user.username === username && user.locked);
    try {
      const answers = await queryAllHsms(serving, 'user-list', {});
      const on = answers.filter(isLocked).map(({ member }) => member.id);
      if (on.length === 0) return;
      const having = answers.map(({ member }) => member.id);
      await this.#turns.run(async () => {
        const before = this.missedBy(username);
        await this.#storeAndDistribute({ having, lock: { username, on } });
        if (username !== USERS.cryptoUser) return;
        const added = this.missedBy(username).filter((id) => !before.includes(id));
        for (const id of added) this.#missedOnlyLock.add(id);
      });
    } catch (error) {
      log.warn({ err: error }, 'a locked user may not be locked everywhere');
    }
  }

  /** Called after the HSMs refused a login because the user is locked. */
  async noteLockedLogin(name: string, password: string, sender?: Sender): Promise<void> {
    if (name.toLowerCase() !== USERS.cryptoUser) return;
    const { secrets, id } = this.options;
    await this.failedLogins.addWhileLocked(sender, async () => {
      const known = await secrets.findPassword(id, USERS.cryptoUser);
      return known !== undefined && !equalConstantTime(Buffer.from(known), Buffer.from(password));
    });
  }

  /** Makes the HSMs count the default crypto-user's failures again, which lifts its lock. */
  async #recountFailures(counted: readonly boolean[]): Promise<boolean> {
    const { members, log } = this.options;
    const username = USERS.cryptoUser;
    const recount = async (): Promise<boolean> => {
      const serving = members().filter(({ channel }) => channel);
      const isComplete = serving.length === members().length;
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      const answers = await Promise.all(
        serving.map((member) => member.ask('user-reset-failures', { username, counted }, deadline)),
      );
      const having = serving.map(({ id }) => id);
      const on = having.filter((id) => this.#missedOnlyLock.has(id));
      if (on.length === 0 && !answers.some(({ hadFailures }) => hadFailures)) return isComplete;
      await this.#storeAndDistribute({ having, unlock: { username, on } });
      for (const id of on) this.#missedOnlyLock.delete(id);
      return isComplete;
    };
    return await this.#turns.run(recount).catch((error: unknown) => {
      log.warn({ err: error }, 'failed logins could not be reset');
      return false;
    });
  }

  /** Sends an HSM the users that it missed, before it becomes active. */
  async bringUpToDate(member: Member): Promise<void> {
    // do not update HSMs from an old copy of the store
    if (this.options.age.isBehind) return;
    const table = (await this.read()).table;
    if (!table) return;
    const { stamp, missed, missedPolicies } = expectedState(table, member.id);
    const { isTaken } = await this.#apply(member, table, stamp);
    if (!missedPolicies && !(isTaken && missed.length > 0)) return;
    await this.#turns.run(() => this.#clearMissed(member, { hasUsers: isTaken }));
  }

  async #write(table: Table, modRevision: number | null, commit?: Commit): Promise<void> {
    const { store, record } = this.options;
    const key = KEYSPACE.userTable(record().id);
    const value = encodeTable(table);
    const compares = [{ key, modRevision }];
    const part: CommitPart = { compares, writes: [{ op: 'put', key, value }] };
    await (commit ? commit(part) : store.commit(part));
    this.table = table;
  }

  /** Takes an HSM off the lists of what it missed, as far as it has caught up. */
  async #clearMissed(member: Member, { hasUsers }: { hasUsers: boolean }): Promise<void> {
    const { table, modRevision } = await this.read();
    const known = table?.hsms[member.id];
    if (!known) return;
    if (!hasUsers && !(await hasPolicies(member, await this.#open(table, member.id)))) return;
    const state = hasUsers ? upToDate(known.stamp) : { ...known, missedPolicies: false };
    await this.#write({ ...table, hsms: { ...table.hsms, [member.id]: state } }, modRevision);
  }

  async #storeAndDistribute(change: Change): Promise<void> {
    const { members, log, step } = this.options;
    try {
      const table = await this.#store(change);
      await step?.('users.kept');
      await this.#distribute(table, change);
      await step?.('users.spread');
    } catch (error) {
      log.warn({ err: error }, 'changed users could not be stored');
      // some HSMs have the change all the same
      this.announce(change);
      const without = members().filter(({ id }) => !change.having.includes(id));
      if (without.length === 0) return;
      const names = without.map(({ id }) => id).join(', ');
      const why = error instanceof KeyspanError ? error.message : 'the store failed';
      const message = `The change was made, but ${names} may come back without it: ${why}`;
      throw new KeyspanError('KeyspanRefused', message, { cause: error });
    }
  }

  async #store(change: Change, commit?: Commit): Promise<Table> {
    const { age, members } = this.options;
    return await retryOnConflict(async () => {
      if (age.isBehind) throw new KeyspanError('KeyspanRefused', OLD_STORE_ADVICE);
      const { table: before, modRevision } = await this.read();
      // the commit will have a higher revision than the current one
      const stamp = (await age.now()) + 1;
      const { having, lock, taken } = change;
      const sources = this.#rank(taken ? this.#serving() : (lock?.on ?? having));
      // the stored users repair other HSMs, so they must not lose what the source has missed
      const { sealed, policies } = await this.#seal(sources, (source) => ({
        stamp,
        ...(taken ?? this.#fillGaps(before, source, findRepairedUser(change, source))),
      }));
      const hsms = await Promise.all(
        members().map(async (member): Promise<[HsmId, MemberState]> => {
          const differs = await this.#differsAfter(change, member, policies);
          const state = stateAfter(before?.hsms[member.id], change, { stamp, member, differs });
          return [member.id, state];
        }),
      );
      const table = { stamp, sealed, mtls: policies.mtls, hsms: Object.fromEntries(hsms) };
      await this.#write(table, modRevision, commit);
      return table;
    });
  }

  /** Whether an HSM's policies differ from those that a change is about to store. */
  async #differsAfter(change: Change, member: Member, stored: Policies): Promise<boolean> {
    const { having, isPolicy = false } = change;
    const didDiffer = this.lacksPolicies(member.id);
    if (having.includes(member.id)) return didDiffer && !(await hasPolicies(member, stored));
    // a change that only outdated HSMs have made is not stored
    return didDiffer || (isPolicy && having.some((id) => !this.lacksPolicies(id)));
  }

  async #seal(
    sources: readonly HsmId[],
    how: (source: HsmId) => HsmFields<'users-extract'>,
  ): Promise<Extracted> {
    let failure: unknown = new KeyspanError('VaultUnavailable');
    for (const id of sources) {
      const member = this.options.members().find((one) => one.id === id);
      if (!member) continue;
      try {
        const deadline = deadlineIn(LIMITS.request_timeout_ms);
        return await member.ask('users-extract', how(id), deadline);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /**
   * Sends the change to all reachable HSMs. The others get it before they become active
   * (`bringUpToDate`).
   */
  async #distribute(table: Table, change: Change): Promise<Applied[]> {
    const { members, log } = this.options;
    const { stamp } = table;
    const give = async (member: Member): Promise<Applied[]> => {
      const isMade = change.having.includes(member.id);
      try {
        return [await this.#apply(member, isMade ? { stamp } : table, stamp)];
      } catch (error) {
        log.warn({ err: error, hsm: member.id }, 'an HSM did not apply changed users');
        // it must not handle requests with outdated users, so restart it, which brings it up to
        // date
        if (!isMade && member.isReachable) this.options.crash(member);
        return [];
      }
    };
    // this includes an HSM that has joined since the table was written
    const targets = members().filter(
      ({ id, isReachable }) => isReachable && expectedState(table, id).stamp === stamp,
    );
    const answers = await Promise.all(targets.map(give));
    this.announce(change);
    return answers.flat();
  }

  /** @param below the users are applied only if the token's watermark is lower than this */
  async #apply(
    member: Member,
    { stamp, sealed }: Pick<Table, 'stamp'> & Partial<Table>,
    below: number,
  ): Promise<Applied> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const fields = { stamp, below, ...(sealed && { sealed }) };
    const { isTaken, changes } = await member.ask('users-apply', fields, deadline);
    const { log } = this.options;
    if (isTaken) log.info({ hsm: member.id, changes }, 'an HSM received the current users');
    return { isTaken, changes };
  }
}

/** Also false if the HSM does not answer. */
function hasPolicies(member: Member, { quorum, mtls }: Policies): Promise<boolean> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  return member.ask('users-extract', { stamp: ANY_STAMP }, deadline).then(
    ({ policies: own }) => isDeepStrictEqual(own.quorum, quorum) && isSameMtls(own.mtls, mtls),
    () => false,
  );
}
