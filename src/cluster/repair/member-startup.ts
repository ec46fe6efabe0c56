import { deadlineIn } from '../../core/deadline.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Channel } from '../supervision/channel.js';
import { USERS } from '../records/new-cluster.js';
import { Member, type HsmLogin } from '../records/member.js';
import { Joining, type JoiningOptions } from './joining.js';
import type { KeyCopier } from './key-copier.js';

export interface MemberStartupOptions extends JoiningOptions {
  readonly copier: KeyCopier;
}

/**
 * Brings an HSM into service after its process has started. A new HSM founds or joins the cluster,
 * and a damaged one joins again. Then each gets the users, keys and records that it lacks.
 */
export class MemberStartup {
  readonly #options: MemberStartupOptions;
  readonly #joining: Joining;

  constructor(options: MemberStartupOptions) {
    this.#options = options;
    this.#joining = new Joining(options);
  }

  /**
   * @param attachSessions logs in the users of cluster sessions; runs concurrently with the key
   * repair
   * @throws KeyspanError if the HSM cannot be brought into service, in which case it is restarted
   */
  async start(
    member: Member,
    channel: Channel,
    attachSessions: () => Promise<void>,
  ): Promise<void> {
    const { clusterRecords, tokens, users } = this.#options;
    member.appliance = undefined;
    if (channel.peer.phase === 'new') await this.#joining.enter(member, channel);
    // this also covers a crash between the join and this commit
    if (!member.record.joined) {
      member.record = await clusterRecords.changeHsm(member.id, (hsm) => ({
        ...hsm,
        joined: true,
      }));
    }
    const appliance = await this.#logIn(channel);
    await this.#options.age.compare(member.id, appliance);
    member.appliance = appliance;
    await this.#options.step?.('rise.entered');
    await this.#joining.finishFounding(member, channel);
    this.#options.progress.notify();
    const bringUsers = async (): Promise<void> => {
      await tokens.restoreUsers(member, { recorded: true });
      await users.bringUpToDate(member);
      await attachSessions();
    };
    const [held] = await Promise.all([
      this.#options.copier.catchUp(member, { recorded: true }),
      bringUsers(),
    ]);
    await this.#finishRestoring(held);
  }

  /** Logs in to an HSM that runs on a copy of a token, after repairing the copy if necessary. */
  async logInToCopy(copy: Member, channel: Channel): Promise<void> {
    if (channel.peer.phase === 'new') await this.#joining.enter(copy, channel);
    copy.appliance = await this.#logIn(channel);
  }

  async #logIn(channel: Channel): Promise<HsmLogin> {
    const { secrets, id } = this.#options;
    const password = await secrets.getPassword(id, USERS.appliance);
    const user = { username: USERS.appliance, password, isRepeated: true };
    return await Member.login(channel, user, deadlineIn(LIMITS.hsm_step_timeout_ms));
  }

  /** Marks a restore as complete once an HSM holds every live key of the backup. */
  async #finishRestoring(held: ReadonlySet<HsmKeyId>): Promise<void> {
    const { record, ledger, clusterRecords, changed, backup } = this.#options;
    if (record().restoreFrom === null) return;
    // after `up --recover`, the keys that this backup lacks are lost, and hold up nothing
    const saved = (await backup().catch(() => undefined))?.keys;
    const isHeld = ([id, { state }]: [HsmKeyId, { state: string }]): boolean =>
      state !== 'live' || held.has(id) || saved?.has(id) === false;
    if (![...ledger.all()].every(isHeld)) return;
    changed(await clusterRecords.changeCluster((now) => ({ ...now, restoreFrom: null })));
  }
}
