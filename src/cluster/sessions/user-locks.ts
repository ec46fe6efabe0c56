import { equalConstantTime } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { FailedLogins } from './failed-logins.js';
import { queryAllHsms, type Answer } from './hsm-queries.js';
import type { AffectedUser, Change } from './stored-users.js';
import { USERS } from '../records/new-cluster.js';

type Cluster = Pick<ClusterState, 'id' | 'members' | 'secrets' | 'log'>;

/** What locks need of `UserTable`. */
interface TableAccess {
  readonly missedBy: (username: string) => HsmId[];
  readonly betweenChanges: <T>(work: () => Promise<T>) => Promise<T>;
  /** may be called only inside `betweenChanges` */
  readonly storeAndDistribute: (change: Change) => Promise<void>;
}

/** Stores the locks that HSMs put on users after wrong passwords, and lifts them between tests. */
export class UserLocks {
  readonly failedLogins = new FailedLogins((counted) => this.#recountFailures(counted));
  readonly #cluster: Cluster;
  readonly #table: TableAccess;
  /** the HSMs that have missed the lock of the default crypto-user, but no other change to it */
  readonly #missedOnlyLock = new Set<HsmId>();

  constructor(cluster: Cluster, table: TableAccess) {
    this.#cluster = cluster;
    this.#table = table;
  }

  /** Called after any other change, which the HSMs that missed the user's lock may miss too. */
  noteChange({ username }: AffectedUser): void {
    if (username === USERS.cryptoUser) this.#missedOnlyLock.clear();
  }

  /**
   * Called after the HSMs refused a password. If they locked the user, stores the lock for HSMs
   * that return or lose the user's record, and keeps the user off HSMs that were stopped.
   */
  async syncLock(name: string, sender?: Sender): Promise<void> {
    const username = name.toLowerCase();
    const { members, log } = this.#cluster;
    if (username === USERS.cryptoUser) this.failedLogins.add(sender);
    const serving = members().filter(({ channel }) => channel);
    const isLocked = ({ result }: Answer<HsmResults['user-list']>): boolean =>
      result.users.some((user) => user.username === username && user.locked);
    try {
      const answers = await queryAllHsms(serving, 'user-list', {});
      const on = answers.filter(isLocked).map(({ member }) => member.id);
      if (on.length === 0) return;
      const having = answers.map(({ member }) => member.id);
      await this.#table.betweenChanges(async () => {
        const before = this.#table.missedBy(username);
        await this.#table.storeAndDistribute({ having, lock: { username, on } });
        if (username !== USERS.cryptoUser) return;
        const added = this.#table.missedBy(username).filter((id) => !before.includes(id));
        for (const id of added) this.#missedOnlyLock.add(id);
      });
    } catch (error) {
      log.warn({ err: error }, 'a locked user may not be locked everywhere');
    }
  }

  /** Called after the HSMs refused a login because the user is locked. */
  async noteLockedLogin(name: string, password: string, sender?: Sender): Promise<void> {
    if (name.toLowerCase() !== USERS.cryptoUser) return;
    const { secrets, id } = this.#cluster;
    await this.failedLogins.addWhileLocked(sender, async () => {
      const known = await secrets.findPassword(id, USERS.cryptoUser);
      return known !== undefined && !equalConstantTime(Buffer.from(known), Buffer.from(password));
    });
  }

  /** Makes the HSMs count the default crypto-user's failures again, which lifts its lock. */
  async #recountFailures(counted: readonly boolean[]): Promise<boolean> {
    const { members, log } = this.#cluster;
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
      await this.#table.storeAndDistribute({ having, unlock: { username, on } });
      for (const id of on) this.#missedOnlyLock.delete(id);
      return isComplete;
    };
    return await this.#table.betweenChanges(recount).catch((error: unknown) => {
      log.warn({ err: error }, 'failed logins could not be reset');
      return false;
    });
  }
}
