import type { Channel } from '../../cluster/supervision/channel.js';
import type { ReadLease } from '../leases/read-lease.js';
import type { HsmView } from '../records/records.js';
import { HsmLink, type LinkOptions } from './hsm-link.js';

/**
 * A follower's link. It offers its channel only while this machine holds its lease, and only for a
 * process that the leader has brought into service. No key can be used without passing here.
 */
export class FollowingLink extends HsmLink {
  readonly #lease: Pick<ReadLease, 'isHeld'>;
  #view: HsmView | undefined;
  #machine: string | undefined;

  constructor(options: LinkOptions, lease: Pick<ReadLease, 'isHeld' | 'validUntil'>) {
    super({ ...options, validUntil: () => lease.validUntil });
    this.#lease = lease;
  }

  get machine(): string | undefined {
    return (this.#machine ??= this.options.roster.placement(this.options.hsm.id));
  }

  get isFar(): boolean {
    return !this.options.access.isHere(this.#machine);
  }

  override get channel(): Channel | undefined {
    return this.#view?.isCurrent ? this.laggingChannel : undefined;
  }

  get laggingChannel(): Channel | undefined {
    return this.#lease.isHeld ? this.prepared : undefined;
  }

  override get isExpected(): boolean {
    return this.#lease.isHeld && super.isExpected;
  }

  /** Applications call only their own machine's HSMs directly, so that machine counts the calls. */
  override noteDirect(...counted: Parameters<HsmLink['noteDirect']>): void {
    if (!this.isFar) super.noteDirect(...counted);
  }

  /** Applies the leader's latest view of the HSM, or a change of the lease. */
  follow(view: HsmView | undefined): void {
    // each new view may stand for a revocation that the HSM has not read yet
    if (view !== this.#view) this.prepared?.revokeDirectUse();
    this.#view = view;
    if (this.prepared && this.prepared.peer.boot !== view?.boot) this.disconnect();
    this.announce();
  }

  protected isWanted(): boolean {
    return this.#view?.isCurrent === true;
  }

  protected async place(): Promise<void> {}

  protected async prepare(channel: Channel): Promise<void> {
    const isAdmitted = (): boolean => channel.peer.boot === this.#view?.boot;
    if (isAdmitted()) await this.options.hsm.prepare(channel);
    // the process has restarted, and the leader has not caught up with it yet
    if (!isAdmitted()) channel.close();
  }
}
