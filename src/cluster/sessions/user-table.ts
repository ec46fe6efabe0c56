import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { OLD_STORE_ADVICE } from '../../core/recovery/recovery-advice.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { Policies } from '../../protocol/hsm/quorum-frames.js';
import { retryOnConflict } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { isAlreadyDone } from './failures.js';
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
import { applyUsers, distributeUsers } from './user-distribution.js';
import { hasPolicies, UserExporter, type UserExporterOptions } from './user-exporter.js';
import { UserLocks } from './user-locks.js';
import type { Mtls } from '../trust/mtls.js';
import type { Member } from '../records/member.js';

/** The result of a change on one HSM. */
export interface ChangeOutcome<Op extends HsmOperation> {
  readonly hsm: HsmId;
  readonly outcome: PromiseSettledResult<HsmResults[Op]>;
  /** whether the HSM is hung and did not respond */
  readonly isHung: boolean;
}

export interface UserTableOptions extends UserExporterOptions {
  readonly mtls: Pick<Mtls, 'isOutdatedOn' | 'refresh'>;
  /** throws in limited-write mode */
  readonly requireWritable: () => void;
  /** see src/cluster/users/stale-shares.ts */
  readonly dropStaleShares: (username: string, outdated: readonly HsmId[]) => Promise<void>;
}

/** The user whom a change tries to create or delete, in lower case. */
export interface NameChange {
  readonly creates?: string | undefined;
  readonly deletes?: string | undefined;
}

type Commit = (part: CommitPart) => Promise<void>;

/**
 * Distributes acknowledged user changes to the HSMs that did not take part in them. Each active HSM
 * accepts or rejects a change independently. An HSM that joins, crashed or hung gets all users from
 * an encrypted copy in the store before it becomes active. As in CloudHSM, an HSM that the operator
 * stopped, or that failed the change, keeps its old users: it is reported, and the affected user
 * cannot log in there until the change is repeated.
 */
export class UserTable extends UserExporter<UserTableOptions> {
  /** serialized, so that all HSMs apply changes in the same order */
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.user_changes_waiting_max,
    refusal: 'HsmBusy',
  });
  readonly locks = new UserLocks(this.options, {
    missedBy: (username) => this.missedBy(username),
    betweenChanges: (work) => this.betweenChanges(work),
    storeAndDistribute: (change) => this.#storeAndDistribute(change),
  });

  /** Runs `work` while no user is being changed. */
  betweenChanges<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work);
  }

  /**
   * @param run makes the change on each active HSM
   * @param affected filled in by `run`
   * @returns the results, omitting hung HSMs if another HSM made the change
   * @throws KeyspanError KeyspanRefused if an HSM may come back without the change, or if all
   * active HSMs have outdated policies, which might let them accept it without approvals
   */
  change<Op extends HsmOperation>(
    run: () => Promise<readonly ChangeOutcome<Op>[]>,
    affected: AffectedUser,
    { creates, deletes }: NameChange = {},
  ): Promise<readonly PromiseSettledResult<HsmResults[Op]>[]> {
    const { gate, requireWritable } = this.options;
    const change = async (): Promise<PromiseSettledResult<HsmResults[Op]>[]> => {
      requireWritable();
      this.#requireCurrentPolicies();
      if (creates !== undefined) await this.#dropStaleShares(creates);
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
      if (isMade) this.locks.noteChange(affected);
      if (isMade) await this.#storeAndDistribute({ ...affected, having, failed });
      if (isMade && deletes !== undefined) await this.#tidyAfterDeletion(deletes);
      return answered.map(({ outcome }) => outcome);
    };
    return this.#turns.run(() => gate.pass(change));
  }

  #dropStaleShares(username: string): Promise<void> {
    return this.options.dropStaleShares(username, this.missedBy(username));
  }

  /** A failure does no harm: nobody can use such shares, and creating the user drops them. */
  async #tidyAfterDeletion(username: string): Promise<void> {
    await this.#dropStaleShares(username).catch((err: unknown) => {
      this.options.log.warn({ err, username }, "a deleted user's shares could not be dropped yet");
    });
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
        ...this.fillGaps(table, source),
      });
      return await saveRest((await this.exportUsers(this.rank(this.#serving()), how)).sealed);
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
      const change: Change = { having: [], taken: { earlier, unchanged } };
      const table = await this.#store(change, commit);
      await this.options.step?.('users.kept');
      const answers = await distributeUsers(this.options, table, change);
      this.announce(change);
      keyUsers.noteRemoved(listReplacedUsers(answers));
    };
    return this.#turns.run(async () => {
      await keyUsers.whileRemoving(undefined, restore);
      this.locks.failedLogins.noteRestore();
      await this.options.mtls.refresh();
    });
  }

  #serving(): HsmId[] {
    return this.options.members().flatMap(({ id, channel }) => (channel ? [id] : []));
  }

  /** The part of `locks` that a follower has too. */
  syncLock(name: string, sender?: Sender): Promise<void> {
    return this.locks.syncLock(name, sender);
  }

  /** Sends an HSM the users that it missed, before it becomes active. */
  async bringUpToDate(member: Member): Promise<void> {
    // do not update HSMs from an old copy of the store
    if (this.options.age.isBehind) return;
    const table = (await this.read()).table;
    if (!table) return;
    const { stamp, missed, missedPolicies } = expectedState(table, member.id);
    const { isTaken } = await applyUsers(member, table, stamp, this.options.log);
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
    if (!hasUsers && !(await hasPolicies(member, await this.readPolicies(table, member.id))))
      return;
    const state = hasUsers ? upToDate(known.stamp) : { ...known, missedPolicies: false };
    await this.#write({ ...table, hsms: { ...table.hsms, [member.id]: state } }, modRevision);
  }

  async #storeAndDistribute(change: Change): Promise<void> {
    const { members, log, step } = this.options;
    try {
      const table = await this.#store(change);
      await step?.('users.kept');
      await distributeUsers(this.options, table, change);
      this.announce(change);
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
      const sources = this.rank(taken ? this.#serving() : (lock?.on ?? having));
      // the stored users repair other HSMs, so they must not lose what the source has missed
      const { sealed, policies } = await this.exportUsers(sources, (source) => ({
        stamp,
        ...(taken ?? this.fillGaps(before, source, findRepairedUser(change, source))),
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
}
