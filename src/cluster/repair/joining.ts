import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Condition } from '../../core/tasks/condition.js';
import type { Channel } from '../supervision/channel.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { MaskingHandover } from '../../protocol/hsm/member-frames.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { getFamily, type ClusterRecord } from '../records/cluster.js';
import { Member } from '../records/member.js';
import { USERS } from '../records/new-cluster.js';
import type { UserTable } from '../sessions/user-table.js';
import { certifyHsm } from '../trust/certificates.js';
import type { TokenRepair } from './token-repair.js';

const STEP_MS = LIMITS.hsm_step_timeout_ms;

export interface JoiningOptions extends ClusterState {
  readonly users: UserTable;
  readonly tokens: TokenRepair;
  readonly progress: Condition;
  readonly changed: (record: ClusterRecord) => void;
  /** the backup from which the cluster is being restored */
  readonly backup: () => Promise<OpenedBackup | undefined>;
}

/** An HSM that needs the masking keys. */
interface Joiner {
  readonly member: Member;
  readonly channel: Channel;
  readonly certificates: string[];
  readonly root: string;
}

/** Makes an HSM a member: it founds the cluster, joins it, or joins again after damage. */
export class Joining {
  readonly #options: JoiningOptions;
  /** HSMs that are waiting for a handover, and so cannot provide one */
  readonly #waiting = new Set<Member>();

  constructor(options: JoiningOptions) {
    this.#options = options;
  }

  /** Call it for an HSM in phase `new`. */
  async enter(member: Member, channel: Channel): Promise<void> {
    const { record } = this.#options;
    if (member.record.joined) return await this.#rejoin(member, channel);
    member.isNew = true;
    if (member.id !== record().founder) await this.#join(member, channel);
    else if (!record().founded) await this.#found(member, channel);
    else throw new KeyspanError('KeyspanRefused', 'the cluster already has its masking keys');
  }

  /** Has the first HSM create the masking keys and the initial users. */
  async #found(member: Member, channel: Channel): Promise<void> {
    const { id, secrets, record } = this.#options;
    const { certificates, root } = await this.#certify(member, channel);
    const appliance = await secrets.getPassword(id, USERS.appliance);
    const admin = await secrets.getPassword(id, USERS.preCrypto);
    await ask(channel, 'found', {
      maskingKeyId: record().maskingKeyId,
      certificates,
      root,
      appUser: { username: USERS.appliance, password: appliance },
      admin: { username: USERS.admin, password: admin },
    });
  }

  async #certify(
    member: Member,
    channel: Channel,
  ): Promise<{ certificates: string[]; root: string }> {
    const { secrets } = this.#options;
    const { publicKey } = await ask(channel, 'identity', {});
    const hardware = await secrets.authority('hardware');
    const certificate = certifyHsm({ hardware, hsm: member.id, publicKey });
    const { certificate: root } = await secrets.authority('manufacturer');
    return { certificates: [certificate, hardware.certificate], root };
  }

  /**
   * Has a later HSM get the masking keys from an existing member, which first verifies the new HSM.
   */
  async #join(member: Member, channel: Channel): Promise<void> {
    const certified = await this.#certify(member, channel);
    const restored = await this.#handoverFromBackup(member, channel);
    if (restored) await ask(channel, 'join', { ...restored, ...certified });
    else await this.#joinFromMember('join', { member, channel, ...certified });
  }

  /** Repairs a member's token in place. Uses another HSM only if the store is not enough. */
  async #rejoin(member: Member, channel: Channel): Promise<void> {
    const { record, users, log } = this.#options;
    log.warn({ hsm: member.id }, 'the token is damaged, so the HSM joins again');
    const certified = await this.#certify(member, channel);
    const stored = await users.expectedOn(member.id);
    const { maskingKeyId } = record();
    const own = { ...certified, maskingKeyId, ...(stored && { users: stored.sealed }) };
    try {
      await ask(channel, 'rejoin', own)
        .catch(() => this.#joinFromMember('rejoin', { member, channel, ...certified }))
        .catch(() => ask(channel, 'rejoin', { ...own, unverified: true }));
    } catch (cause) {
      if (!isKeyspanError(cause) || channel.closed.aborted) throw cause;
      const message = `its token is damaged, and no other HSM can repair it: ${cause.message}`;
      throw new KeyspanError('KeyspanRefused', message, { cause });
    }
  }

  /** Tries each member in turn until a handover succeeds. */
  async #joinFromMember(operation: 'join' | 'rejoin', joiner: Joiner): Promise<void> {
    const { member, channel, certificates, root } = joiner;
    let failure: unknown = new KeyspanError(
      'KeyspanRefused',
      'no member can hand over the masking keys',
    );
    for await (const source of this.#sources(joiner)) {
      const offer = await ask(channel, 'join-offer', {});
      try {
        const fields = { hsm: member.id, certificates, ...offer };
        const handover = await source.ask('handover', fields, deadlineIn(STEP_MS));
        await ask(channel, operation, { ...handover, certificates, root });
        return;
      } catch (error) {
        this.#options.log.warn(
          { err: error, hsm: member.id, from: source.id },
          'a handover failed',
        );
        failure = error;
      }
    }
    throw failure;
  }

  /**
   * Prefers members with an intact token. One with damaged files may have everything in memory,
   * and tests its masking keys before it hands them over.
   */
  async *#sources(joiner: Joiner): AsyncGenerator<Member> {
    const damaged: Member[] = [];
    for (const source of await this.#waitForSources(joiner)) {
      const damage = await this.#options.tokens.findDamage(source).catch(() => undefined);
      if (damage?.length === 0) yield source;
      else damaged.push(source);
    }
    yield* damaged;
  }

  /** The members that have the masking keys; empty if there is no point in waiting for one. */
  async #waitForSources({ member, channel }: Joiner): Promise<Member[]> {
    const { members, record, progress } = this.#options;
    let deadline = deadlineIn(STEP_MS);
    const mayCome = (other: Member): boolean =>
      other.supervisor.isExpected && !this.#waiting.has(other);
    // a start may take any time, and its supervisor ends one that hangs
    const isStarting = ({ supervisor }: Member): boolean => supervisor.state === 'STARTING';
    this.#waiting.add(member);
    try {
      while (!channel.closed.aborted && !hasPassed(deadline)) {
        const sources = members().filter(({ isReachable }) => isReachable);
        if (sources.length > 0 && record().founded) return sources;
        if (member.record.joined && !members().some(mayCome)) break;
        if (members().some(isStarting)) deadline = deadlineIn(STEP_MS);
        await progress.wait(LIMITS.hsm_recheck_ms);
      }
      return [];
    } finally {
      this.#waiting.delete(member);
    }
  }

  /**
   * Gets the handover from the backup, if the cluster is being restored and no HSM has joined yet.
   */
  async #handoverFromBackup(
    { id: hsm }: Member,
    channel: Channel,
  ): Promise<MaskingHandover | undefined> {
    const { members, record, backup } = this.#options;
    if (record().restoreFrom === null) return undefined;
    if (members().some((other) => other.id !== hsm && other.record.joined)) return undefined;
    const offer = await ask(channel, 'join-offer', {});
    const opened = await backup();
    const { publicKey: identity } = await ask(channel, 'identity', {});
    return await opened?.handOver({ hsm, family: getFamily(record()), identity, ...offer });
  }

  /**
   * Activates the default cluster and creates its users. It is safe to repeat after a
   * crash.
   */
  async finishFounding(member: Member, channel: Channel): Promise<void> {
    const { record, clusterRecords, changed, users } = this.#options;
    if (record().founded || member.id !== record().founder) return;
    if (record().origin === 'caller') {
      // a caller-created cluster is claimed and activated by its operator
      return changed(await clusterRecords.changeCluster((now) => ({ ...now, founded: true })));
    }
    await this.#activate(channel);
    const admin = await this.#login(channel, USERS.admin, USERS.admin);
    for (const user of [USERS.cryptoUser, USERS.kms]) await this.#createUser(admin, user);
    await ask(channel, 'logout', {}, admin.session);
    // repairs compare each HSM's users with these
    await users.storeChange([member.id]);
    changed(
      await clusterRecords.changeCluster((now) => ({ ...now, founded: true, state: 'ACTIVE' })),
    );
  }

  async #activate(channel: Channel): Promise<void> {
    const { id, secrets } = this.#options;
    const { users } = await ask(channel, 'user-list', {});
    const admin = users.find(({ username }) => username === USERS.admin);
    if (admin?.role !== 'unactivated-admin') return;
    const before = await this.#login(channel, USERS.admin, USERS.preCrypto);
    const password = await secrets.getPassword(id, USERS.admin);
    await ask(channel, 'activate', { password }, before.session, this.#options.record().epoch);
  }

  async #login(
    channel: Channel,
    username: string,
    secret: string,
  ): Promise<{ channel: Channel; session: number }> {
    const { id, secrets } = this.#options;
    const password = await secrets.getPassword(id, secret);
    const user = { username, password, isRepeated: true };
    return await Member.login(channel, user, deadlineIn(STEP_MS));
  }

  async #createUser(admin: { channel: Channel; session: number }, username: string): Promise<void> {
    const { id, secrets, record } = this.#options;
    const fields = {
      username,
      role: 'crypto-user' as const,
      password: await secrets.getPassword(id, username),
    };
    try {
      await ask(admin.channel, 'user-create', fields, admin.session, record().epoch);
    } catch (error) {
      // created before a crash
      if (!isKeyspanError(error, 'HsmAlreadyExists')) throw error;
    }
  }
}

function ask<Op extends HsmOperation>(
  channel: Channel,
  operation: Op,
  fields: HsmFields<Op>,
  session = 0,
  epoch = 0,
): Promise<HsmResults[Op]> {
  const deadline = deadlineIn(STEP_MS);
  return channel.request({ operation, fields, deadline, session, epoch });
}
