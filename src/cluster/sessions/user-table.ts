import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { int, list, mapOf, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import { sealedUsers } from '../../protocol/hsm/quorum-frames.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { queryAllHsms, type Answer } from './hsm-queries.js';
import type { Mtls } from '../trust/mtls.js';
import type { Member } from '../records/member.js';

/** The result of a change on one HSM. */
export interface ChangeOutcome<Op extends HsmOperation> {
  readonly hsm: HsmId;
  readonly outcome: PromiseSettledResult<HsmResults[Op]>;
  /** whether the HSM is hung and did not respond */
  readonly isHung: boolean;
}

/** The user whom a change affects, if any. */
export interface AffectedUser {
  username?: string;
  /** whether the change ends the user's other logins */
  endsLogins?: boolean;
}

const VERSION = 1;
/**
 * an HSM that misses changes to more users than this gets a full copy of all users when it restarts
 */
const MISSED_MAX = 1_024;
const name = text({ max: LIMITS.hsm_user_name_max_chars });
const tableSchema = object({
  v: oneOf(VERSION),
  /** the store's watermark at the last change */
  stamp: int({ min: 1 }),
  /** all users after the change, encrypted by an HSM with the mask-seal key */
  sealed: sealedUsers,
  /** by HSM id */
  hsms: mapOf(
    object({
      /**
       * the watermark that the HSM's token must have; otherwise it gets a full copy of all users
       */
      stamp: int({ min: 0 }),
      /** users whose changes this HSM missed, listed until their next change reaches it */
      missed: list(name, { max: MISSED_MAX }),
    }),
  ),
});
type Table = Omit<Infer<typeof tableSchema>, 'v'>;
type MemberState = Table['hsms'][string];

/** The result of a change. */
interface Change extends Readonly<AffectedUser> {
  /** HSMs that have the change; the one that has missed the fewest changes supplies the users */
  readonly having: readonly HsmId[];
  /** HSMs that refused or failed the change */
  readonly failed?: readonly HsmId[];
  /** an earlier set of users to restore on all HSMs */
  readonly taken?: Pick<HsmFields<'users-extract'>, 'earlier' | 'unchanged'>;
}

export interface UserTableOptions extends ClusterState {
  /** the table carries the policy for mutual TLS, which it must take from an HSM that is current */
  readonly mtls: Pick<Mtls, 'newestFirst' | 'refresh'>;
}

type UserListener = (username: string | undefined, endsLogins?: boolean) => void;

type Commit = (part: CommitPart) => Promise<void>;

/**
 * Distributes acknowledged user changes to the HSMs that did not take part in them. Each active HSM
 * accepts or rejects a change independently. An HSM that joins, crashed or hung gets all users from
 * an encrypted copy in the store before it becomes active. As in CloudHSM, an HSM that the operator
 * stopped, or that failed the change, keeps its old users: it is reported, and the affected user
 * cannot log in there until the change is repeated.
 */
export class UserTable {
  readonly #options: UserTableOptions;
  /** serialized, so that all HSMs apply changes in the same order */
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.user_changes_waiting_max,
    refusal: 'HsmBusy',
  });
  /** the table as last read or written; it is reread before each HSM becomes active */
  #table: Table | undefined;
  readonly #listeners = new Set<UserListener>();

  constructor(options: UserTableOptions) {
    this.#options = options;
  }

  /**
   * @param listener called before a change of a user is acknowledged, or with undefined when all
   * users are restored. It must not throw
   * @returns a function that removes the listener
   */
  onChange(listener: UserListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reads the table again after another daemon has changed these users. */
  async reload(usernames: readonly (string | undefined)[]): Promise<void> {
    await this.#read();
    for (const name of usernames) for (const listener of this.#listeners) listener(name);
  }

  /** Lists the HSMs that missed changes to this user. */
  missedBy(username: string): HsmId[] {
    const user = username.toLowerCase();
    return this.#options
      .members()
      .flatMap(({ id }) => (this.#table?.hsms[id]?.missed.includes(user) ? [id] : []));
  }

  /** The users whose changes an HSM has missed. */
  missedOn(hsm: HsmId): readonly string[] {
    return this.#table?.hsms[hsm]?.missed ?? [];
  }

  /** The stored users, and the state that an HSM should have. Undefined if none are stored. */
  async expectedOn(hsm: HsmId): Promise<(MemberState & Pick<Table, 'sealed'>) | undefined> {
    const { table } = await this.#read();
    return table && { sealed: table.sealed, ...expectedState(table, hsm) };
  }

  /** Runs `work` while no user is being changed. */
  betweenChanges<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work);
  }

  /**
   * @param run makes the change on each active HSM
   * @param affected filled in by `run`
   * @returns the results, omitting hung HSMs if another HSM made the change
   * @throws KeyspanError KeyspanRefused if an HSM may come back without the change
   */
  change<Op extends HsmOperation>(
    run: () => Promise<readonly ChangeOutcome<Op>[]>,
    affected: AffectedUser,
  ): Promise<readonly PromiseSettledResult<HsmResults[Op]>[]> {
    return this.#turns.run(async () => {
      const outcomes = await run();
      await this.#options.step?.('users.changed');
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
      if (isMade) await this.#storeAndDistribute({ ...affected, having, failed });
      return answered.map(({ outcome }) => outcome);
    });
  }

  /**
   * Stores and distributes a change that these HSMs already have.
   * @throws the same errors as `change`
   */
  storeChange(having: readonly HsmId[]): Promise<void> {
    return this.#turns.run(() => this.#storeAndDistribute({ having }));
  }

  /** Exports all users from one HSM in encrypted form. */
  save(): Promise<Uint8Array> {
    return this.#turns.run(async () => {
      const { table } = await this.#read();
      const stamp = await this.#options.age.now();
      return await this.#seal(this.#rank(table, this.#serving()), () => ({ stamp }));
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
    return this.#turns.run(async () => {
      const change = { having: [], taken: { earlier, unchanged } };
      const table = await this.#store(change, commit);
      await this.#options.step?.('users.kept');
      await this.#distribute(table, change);
      await this.#options.mtls.refresh();
    });
  }

  /** Sorts HSMs as sources of the users, best first. */
  #rank(table: Table | undefined, hsms: readonly HsmId[]): HsmId[] {
    return leastMissed(table, hsms).sort(this.#options.mtls.newestFirst);
  }

  #serving(): HsmId[] {
    return this.#options.members().flatMap(({ id, channel }) => (channel ? [id] : []));
  }

  /**
   * Called after the HSMs refused a password. If they locked the user, stores the lock for HSMs
   * that return or lose the user's record.
   */
  async syncLock(username: string): Promise<void> {
    const { members, log } = this.#options;
    const serving = members().filter(({ channel }) => channel);
    const isLocked = ({ result }: Answer<HsmResults['user-list']>): boolean =>
      result.users.some((user) => user.username === username && user.locked);
    try {
      const answers = await queryAllHsms(serving, 'user-list', {});
      const locking = answers.filter(isLocked);
      if (locking.length === 0) return;
      await this.storeChange([...locking, ...answers].map(({ member }) => member.id));
    } catch (error) {
      log.warn({ err: error }, 'a locked user may not be locked everywhere');
    }
  }

  /** Sends an HSM the users that it missed, before it becomes active. */
  async bringUpToDate(member: Member): Promise<void> {
    // do not update HSMs from an old copy of the store
    if (this.#options.age.isBehind) return;
    const table = (await this.#read()).table;
    if (!table) return;
    const { stamp, missed } = expectedState(table, member.id);
    const isTaken = await this.#apply(member, table, stamp);
    if (isTaken && missed.length > 0) await this.#turns.run(() => this.#clearMissed(member.id));
  }

  async #read(): Promise<{ table: Table | undefined; modRevision: number | null }> {
    const { store, record } = this.#options;
    const entry = await store.get(KEYSPACE.userTable(record().id));
    this.#table = entry && decodeValue(entry.value, tableSchema);
    return { table: this.#table, modRevision: entry?.modRevision ?? null };
  }

  async #write(table: Table, modRevision: number | null, commit?: Commit): Promise<void> {
    const { store, record } = this.#options;
    const key = KEYSPACE.userTable(record().id);
    const { stamp, sealed, hsms } = table;
    const value = encodeValue(VERSION, { stamp, sealed, hsms });
    const compares = [{ key, modRevision }];
    const part: CommitPart = { compares, writes: [{ op: 'put', key, value }] };
    await (commit ? commit(part) : store.commit(part));
    this.#table = table;
  }

  /** Called after an HSM has received all users. */
  async #clearMissed(id: HsmId): Promise<void> {
    const { table, modRevision } = await this.#read();
    const known = table?.hsms[id];
    if (!known) return;
    const hsms = { ...table.hsms, [id]: { ...known, missed: [] } };
    await this.#write({ ...table, hsms }, modRevision);
  }

  async #storeAndDistribute(change: Change): Promise<void> {
    const { members, log, step } = this.#options;
    try {
      const table = await this.#store(change);
      await step?.('users.kept');
      await this.#distribute(table, change);
      await step?.('users.spread');
    } catch (error) {
      log.warn({ err: error }, 'changed users could not be stored');
      // some HSMs have the change all the same
      this.#announce(change);
      const without = members().filter(({ id }) => !change.having.includes(id));
      if (without.length === 0) return;
      const names = without.map(({ id }) => id).join(', ');
      const why = error instanceof KeyspanError ? error.message : 'the store failed';
      const message = `The change was made, but ${names} may come back without it: ${why}`;
      throw new KeyspanError('KeyspanRefused', message, { cause: error });
    }
  }

  async #store(change: Change, commit?: Commit): Promise<Table> {
    const { age, members } = this.#options;
    for (let attempt = 0; attempt < LIMITS.commit_attempts_max; attempt += 1) {
      if (age.isBehind) {
        throw new KeyspanError(
          'KeyspanRefused',
          'the store is an old copy; run keyspan store adopt',
        );
      }
      const { table: before, modRevision } = await this.#read();
      // the commit will have a higher revision than the current one
      const stamp = (await age.now()) + 1;
      const { having, taken } = change;
      const sources = this.#rank(before, taken ? this.#serving() : having);
      const sealed = await this.#seal(sources, (source) => {
        // the stored users repair other HSMs, so they must not lose what the source has missed
        const missed = this.missedOn(source).filter((user) => user !== change.username);
        if (taken || !before || missed.length === 0) return { stamp, ...taken };
        return { stamp, earlier: before.sealed, missed };
      });
      const hsms = members().map((member): [HsmId, MemberState] => [
        member.id,
        stateAfter(before?.hsms[member.id], { ...change, stamp, member }),
      ]);
      const table = { stamp, sealed, hsms: Object.fromEntries(hsms) };
      try {
        await this.#write(table, modRevision, commit);
        return table;
      } catch (error) {
        if (!isKeyspanError(error, 'StoreConflict')) throw error;
      }
    }
    throw new KeyspanError('StoreConflict');
  }

  async #seal(
    sources: readonly HsmId[],
    how: (source: HsmId) => HsmFields<'users-extract'>,
  ): Promise<Uint8Array> {
    let failure: unknown = new KeyspanError('VaultUnavailable');
    for (const id of sources) {
      const member = this.#options.members().find((one) => one.id === id);
      if (!member) continue;
      try {
        const deadline = deadlineIn(LIMITS.request_timeout_ms);
        return (await member.ask('users-extract', how(id), deadline)).sealed;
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
  async #distribute(table: Table, change: Change): Promise<void> {
    const { members, log } = this.#options;
    const { stamp } = table;
    const give = async (member: Member): Promise<void> => {
      const isMade = change.having.includes(member.id);
      try {
        if (isMade) await this.#apply(member, { stamp }, stamp);
        else await this.#apply(member, table, stamp);
      } catch (error) {
        log.warn({ err: error, hsm: member.id }, 'an HSM did not apply changed users');
        // it must not handle requests with outdated users, so restart it, which brings it up to
        // date
        if (!isMade && member.isReachable) member.supervisor.crash();
      }
    };
    const targets = members().filter(
      ({ id, isReachable }) => isReachable && table.hsms[id]?.stamp === stamp,
    );
    await Promise.all(targets.map(give));
    this.#announce(change);
  }

  #announce({ username, endsLogins }: Change): void {
    for (const listener of this.#listeners) listener(username, endsLogins);
  }

  /** @param below the users are applied only if the token's watermark is lower than this */
  async #apply(
    member: Member,
    { stamp, sealed }: Pick<Table, 'stamp'> & Partial<Table>,
    below: number,
  ): Promise<boolean> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const fields = { stamp, below, ...(sealed && { sealed }) };
    const { isTaken, changes } = await member.ask('users-apply', fields, deadline);
    const { log } = this.#options;
    if (isTaken) log.info({ hsm: member.id, changes }, 'an HSM received the current users');
    return isTaken;
  }
}

/** A new HSM needs the stored users, because its source may have missed changes. */
const expectedState = (table: Table, hsm: HsmId): MemberState =>
  table.hsms[hsm] ?? { stamp: table.stamp, missed: [] };

/** Sorts HSMs by how many changes they missed, fewest first. */
const leastMissed = (table: Table | undefined, hsms: readonly HsmId[]): HsmId[] => {
  const missedBy = (id: HsmId): number => table?.hsms[id]?.missed.length ?? 0;
  return [...hsms].sort((a, b) => missedBy(a) - missedBy(b));
};

/** Whether the operator wants the HSM to run. */
const shouldServe = ({ supervisor }: Member): boolean => supervisor.intent === 'run';

/** Computes an HSM's state after a change. */
function stateAfter(
  before: MemberState | undefined,
  { username, having, failed, taken, stamp, member }: Change & { stamp: number; member: Member },
): MemberState {
  if (taken) return { stamp, missed: [] };
  const { missed = [] } = before ?? {};
  const others = missed.filter((one) => one !== username);
  if (having.includes(member.id)) return { stamp, missed: others };
  const isOwed = !failed?.includes(member.id) && shouldServe(member);
  if (isOwed || others.length >= MISSED_MAX) return { stamp, missed: [] };
  return { stamp: before?.stamp ?? 0, missed: username ? [...others, username] : others };
}

/** Whether an HSM failed only because it already had the change. */
const isAlreadyDone = (outcome: PromiseSettledResult<unknown>): boolean =>
  outcome.status === 'rejected' &&
  (isKeyspanError(outcome.reason, 'HsmAlreadyExists') ||
    isKeyspanError(outcome.reason, 'HsmUserNotFound'));
