import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { BootId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { isLoopback } from '../../core/network/server.js';
import { KMS_USER } from '../../protocol/keyspan/key-stores.js';
import type { HsmStatus } from '../../protocol/keyspan/operator.js';
import type { HsmFields, HsmOperation, HsmResults, HsmRole } from '../../protocol/hsm/frames.js';
import { channelLost, type Channel } from '../supervision/channel.js';
import type { HsmSupervisor } from '../supervision/supervisor.js';
import { getEniIp, type HsmRecord } from './cluster.js';

/** A user's login on one HSM. */
export interface HsmLogin {
  readonly channel: Channel;
  readonly session: number;
  readonly role: HsmRole;
}

/** An HSM of a running cluster. */
export class Member {
  readonly id: HsmId;
  record: HsmRecord;
  /** the cluster's epoch, for mutating operations */
  epoch: number;
  supervisor!: HsmSupervisor;
  /** the appliance user's login; once it is set, the HSM receives new keys */
  appliance: HsmLogin | undefined;
  /**
   * whether the HSM is being removed, in which case it receives no new keys and its copies do not
   * count
   */
  isLeaving = false;
  /** whether the HSM has joined but has never been active */
  isNew = false;
  /** whether an injected fault has let its creation fail, so that AWS's API calls it DEGRADED */
  hasFailedCreation = false;
  /** whether the HSM was started with the daemon, and has neither been active nor failed since */
  isStartingWithDaemon = false;
  /** the number of keys copied to the HSM while joining and during repairs */
  copied = 0;
  /** the last known number of keys on the token */
  keys: number | null = null;

  constructor(record: HsmRecord, epoch: number) {
    this.id = record.id;
    this.record = record;
    this.epoch = epoch;
  }

  /** Takes over a record that another daemon has stored. */
  follow(record: HsmRecord): void {
    this.record = record;
    if (this.supervisor.intent !== record.intent) this.supervisor.setIntent(record.intent);
  }

  /** The channel to the HSM, if it is active. */
  get channel(): Channel | undefined {
    return this.supervisor.channel;
  }

  get machine(): string | undefined {
    return this.supervisor.machine;
  }

  get boot(): BootId | undefined {
    return this.appliance?.channel.peer.boot;
  }

  /** Whether the HSM can receive new keys and repairs. It may not be up to date yet. */
  get isReachable(): boolean {
    return this.appliance !== undefined && !this.appliance.channel.closed.aborted;
  }

  /**
   * Runs an operation as the appliance user.
   * @throws KeyspanError KeyspanConnection if the HSM is not reachable
   */
  ask<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    deadline: Deadline,
    requestId?: string,
  ): Promise<HsmResults[Op]> {
    if (!this.appliance) return Promise.reject(channelLost());
    const { channel, session } = this.appliance;
    const { epoch } = this;
    return channel.request({ operation, fields, deadline, session, epoch, requestId });
  }

  /** Logs a user in. */
  static async login(
    channel: Channel,
    user: HsmFields<'login'>,
    deadline: Deadline,
  ): Promise<HsmLogin> {
    const { username, password, mfa, isRepeated, isKms } = user;
    const marks = { ...(isRepeated && { isRepeated }), ...(isKms && { isKms }) };
    const fields = { username, password, ...(mfa && { mfa }), ...marks };
    const answer = await channel.request({ operation: 'login', fields, deadline });
    if (answer.session <= 0) throw new KeyspanError('HsmProtocol');
    return { channel, session: answer.session, role: answer.role };
  }
}

/**
 * Runs an operation as the appliance user on each HSM in turn until one succeeds.
 * @throws KeyspanError the last HSM's error, or VaultUnavailable if none is reachable
 */
export async function requestFromAnyHsm<Op extends HsmOperation>(
  members: readonly Member[],
  operation: Op,
  fields: HsmFields<Op>,
): Promise<HsmResults[Op]> {
  let failure: unknown = new KeyspanError('VaultUnavailable');
  for (const member of members) {
    if (!member.channel) continue;
    try {
      return await member.ask(operation, fields, deadlineIn(LIMITS.request_timeout_ms));
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** An HSM, with its machine if the installation has several. */
export interface Placed {
  readonly machine?: string | undefined;
}

/**
 * Counts copies for the key-availability rule. If the cluster spans several machines, the copies on
 * one machine count as one.
 */
export function countCopies(holders: readonly Placed[], members: readonly Placed[]): number {
  const countMachines = (some: readonly Placed[]): number =>
    new Set(some.map(({ machine }) => machine)).size;
  return countMachines(members) > 1 ? countMachines(holders) : holders.length;
}

/** Fetches an HSM's status for the operator. */
export async function fetchHsmStatus(member: Member): Promise<HsmStatus> {
  const { supervisor, record } = member;
  const deadline = deadlineIn(LIMITS.status_timeout_ms);
  const { channel } = supervisor;
  const info = await channel
    ?.request({ operation: 'info', fields: {}, deadline })
    .catch(() => undefined);
  if (info && channel) supervisor.noteDirect(channel.peer.boot, info.direct);
  return {
    id: member.id,
    az: record.az,
    state: supervisor.state,
    ...describeAddresses(member),
    pid: supervisor.pid ?? null,
    keys: info?.keys ?? null,
    ...(supervisor.reason === undefined ? {} : { reason: supervisor.reason }),
    ...(supervisor.lacksProgram && { lacksProgram: true }),
    ...(info?.lockedUsers.includes(KMS_USER.username) && { kmsUserLocked: true }),
  };
}

/** With several machines, a record has the first one's `bind` address, wherever its HSM runs. */
function describeAddresses({ record, supervisor }: Member): Pick<HsmStatus, 'eniIp' | 'privateIp'> {
  const eniIp = isLoopback(record.eniIp) ? record.eniIp : (supervisor.host ?? record.eniIp);
  const isShown = record.privateIp !== undefined || eniIp !== record.eniIp;
  return { eniIp, ...(isShown && { privateIp: getEniIp(record) }) };
}

/** Describes in one line why the HSMs are not active. */
export const formatReasons = (members: readonly Member[]): string =>
  members.map(({ id, supervisor }) => `${id}: ${supervisor.reason ?? 'unknown'}.`).join(' ');
