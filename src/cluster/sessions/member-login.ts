import type { Deadline } from '../../core/deadline.js';
import type { HsmId } from '../../core/ids.js';
import type { Channel } from '../supervision/channel.js';
import type { HsmFields, HsmOperation, HsmResults, HsmRole } from '../../protocol/hsm/frames.js';
import type { HsmLogin, Member } from '../records/member.js';
import type { Candidate } from './hsm-selection.js';
import { USERS } from '../records/new-cluster.js';

/** The user's login on one HSM. */
export class MemberLogin implements HsmLogin, Candidate {
  readonly id: HsmId;
  readonly role: HsmRole;
  readonly member: Member;
  readonly channel: Channel;
  readonly session: number;
  readonly #mayLag: boolean;

  constructor(member: Member, { channel, session, role }: HsmLogin, username: string) {
    this.role = role;
    this.#mayLag = username === USERS.kms;
    this.id = member.id;
    this.member = member;
    this.channel = channel;
    this.session = session;
  }

  get isActive(): boolean {
    if (this.member.channel === this.channel) return true;
    return this.#mayLag && this.member.supervisor.laggingChannel === this.channel;
  }

  get isFar(): boolean | undefined {
    return this.member.supervisor.isFar;
  }

  get isLate(): boolean {
    return this.member.supervisor.isLate;
  }

  get inflight(): number {
    return this.channel.inflight;
  }

  /** Runs an operation as this user. */
  request<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    { deadline, requestId }: { readonly deadline: Deadline; readonly requestId?: string },
  ): Promise<HsmResults[Op]> {
    const { channel, session, member } = this;
    return channel.request({
      operation,
      fields,
      deadline,
      session,
      epoch: member.epoch,
      requestId,
    });
  }
}
