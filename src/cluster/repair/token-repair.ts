import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Condition } from '../../core/tasks/condition.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { isActivated } from '../records/cluster-states.js';
import type { Member } from '../records/member.js';
import type { UserTable } from '../sessions/user-table.js';

const STEP_MS = LIMITS.request_timeout_ms;

export interface TokenRepairOptions extends ClusterState {
  readonly users: UserTable;
  readonly isLoggedIn: (username: string) => boolean;
  readonly progress: Condition;
}

type RestoreMode = Pick<HsmFields<'users-restore'>, 'recorded' | 'dryRun'>;
type Lost = HsmResults['users-restore'];

/**
 * Finds and repairs the damage to a token that the ledger of keys does not show: lost users and
 * quorum values, and files that changed under a running HSM (src/cluster/DESIGN.md, "Repair").
 */
export class TokenRepair {
  readonly #options: TokenRepairOptions;
  /** HSMs restart one at a time */
  readonly #restarts = new KeyedQueue();
  /** the store has no users yet, or older ones than a token, as an adopted old copy may */
  #isStoreOutdated = false;

  constructor(options: TokenRepairOptions) {
    this.#options = options;
  }

  /** Describes the damage to an HSM's token, without repairing it. */
  async findDamage(member: Member): Promise<readonly string[]> {
    const { damage } = await member.ask('token-check', {}, deadlineIn(STEP_MS));
    if (damage.length > 0) return damage;
    const { users, quorum } = await this.restoreUsers(member, { dryRun: true });
    const lost = users.map((name) => `user ${name} is missing`);
    return quorum ? [...lost, 'the quorum values are missing'] : lost;
  }

  /**
   * Repairs the token of a serving HSM. Damaged files need a restart, which reads the token again.
   * @returns whether the HSM is now serving with an intact token
   */
  async repair(member: Member): Promise<boolean> {
    const { age, members, isLoggedIn, log } = this.#options;
    const { boot } = member;
    // a damaged working directory needs no restart
    const { damage } = await member.ask(
      'token-check',
      { repairsMounts: true },
      deadlineIn(STEP_MS),
    );
    if (damage.length === 0) {
      const { users } = await this.restoreUsers(member);
      // a session does not try again on a process that has refused it
      if (users.some(isLoggedIn)) await this.#restarts.run('', () => this.#restart(member));
      return member.channel !== undefined;
    }
    log.warn({ hsm: member.id, damage }, 'files of the token are damaged');
    return await this.#restarts.run('', async () => {
      if (member.boot !== boot) return member.channel !== undefined;
      // the memory of the last HSM may hold the only good copy
      if (age.isBehind || !members().some((other) => other !== member && other.channel)) {
        return false;
      }
      await this.#restart(member);
      return member.channel !== undefined && member.boot !== boot;
    });
  }

  async #restart(member: Member): Promise<void> {
    const { boot, supervisor } = member;
    const deadline = deadlineIn(LIMITS.work_timeout_ms);
    this.#options.crash(member);
    while (supervisor.isExpected && !hasPassed(deadline)) {
      if (member.channel && member.boot !== boot) return;
      await this.#options.progress.wait(LIMITS.hsm_recheck_ms);
    }
  }

  /** Gives an HSM the users and quorum values that it has lost, but no change that it missed. */
  async restoreUsers(member: Member, mode: RestoreMode = {}): Promise<Lost> {
    const { age, users, log } = this.#options;
    // an old copy of the store must not change HSMs
    if (age.isBehind) return { users: [], quorum: false, isNewer: true };
    const lost =
      (await this.#restoreFromStore(member, mode)) ??
      // the users may have changed during the comparison
      (await users.betweenChanges(
        async () =>
          (await this.#restoreFromStore(member, mode)) ??
          (await this.#restoreFromOthers(member, mode)),
      ));
    if (!mode.dryRun && (lost.users.length > 0 || lost.quorum)) {
      const what = { hsm: member.id, users: lost.users, quorum: lost.quorum };
      log.warn(what, 'lost users or quorum values were restored');
    }
    return lost;
  }

  /** Undefined if the store has no users, or older ones than the HSM. */
  async #restoreFromStore(member: Member, mode: RestoreMode): Promise<Lost | undefined> {
    const expected = await this.#options.users.expectedOn(member.id);
    if (!expected) return undefined;
    const lost = await member.ask('users-restore', { ...expected, ...mode }, deadlineIn(STEP_MS));
    return lost.isNewer ? undefined : lost;
  }

  async #restoreFromOthers(member: Member, mode: RestoreMode): Promise<Lost> {
    const { members, users } = this.#options;
    this.#isStoreOutdated = true;
    const names = new Set<string>();
    let quorum = false;
    for (const other of members()) {
      if (other === member || !other.channel) continue;
      const given = await other
        .ask('users-extract', { stamp: 1 }, deadlineIn(STEP_MS))
        .catch(() => undefined);
      if (!given) continue;
      const missed = [...new Set([member, other].flatMap(({ id }) => users.missedOn(id)))];
      const fields = { sealed: given.sealed, missed, ...mode };
      const lost = await member.ask('users-restore', fields, deadlineIn(STEP_MS));
      for (const name of lost.users) names.add(name);
      quorum ||= lost.quorum;
    }
    return { users: [...names], quorum, isNewer: false };
  }

  /**
   * Stores the users if the store lacks them, so that later repairs need no other HSM. Call it when
   * all members were just repaired.
   */
  async storeUsers(): Promise<void> {
    const { members, record, users, age } = this.#options;
    if (!this.#isStoreOutdated || age.isBehind || !isActivated(record())) return;
    await users.storeChange(members().map(({ id }) => id));
    this.#isStoreOutdated = false;
  }

  /** @throws KeyspanError KeyspanRefused if removing the HSM would lose a user or a user change */
  requireUsersOn(staying: readonly Member[], leaving: Member): Promise<void> {
    const { users } = this.#options;
    const list = async (member: Member): Promise<string[]> =>
      (await member.ask('user-list', {}, deadlineIn(STEP_MS))).users.map((one) => one.username);
    return users.betweenChanges(async () => {
      const held = new Set((await Promise.all(staying.map(list))).flat());
      // it must still be possible to remove a failing HSM
      const own = leaving.channel ? await list(leaving).catch(() => []) : [];
      const [missed = [], ...alsoMissed] = staying.map(({ id }) => users.missedOn(id));
      const lacking = new Set([
        ...own.filter((name) => !held.has(name)),
        ...missed.filter((name) => alsoMissed.every((names) => names.includes(name))),
      ]);
      for (const name of users.missedOn(leaving.id)) lacking.delete(name);
      if (lacking.size === 0) return;
      const message =
        `The other HSMs lack these users or their last change: ${[...lacking].join(', ')}. ` +
        'Repeat the command that changed them, or start an HSM that has them.';
      throw new KeyspanError('KeyspanRefused', message);
    });
  }
}
