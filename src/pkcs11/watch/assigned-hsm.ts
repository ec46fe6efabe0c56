import { Mount } from '../../cluster/partitions/mount.js';
import { withFailover } from '../../cluster/partitions/partition.js';
import type { Member } from '../../cluster/records/member.js';
import { waitForAnyHsm } from '../../cluster/sessions/wait-for-hsm.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { NO_INSTANCE } from '../../protocol/hsm/partition-frames.js';
import { CALLS_WITHOUT_SESSION, type P11CallName } from '../../protocol/p11/calls.js';

/** The calls that a library answers without an HSM. */
const NEEDS_NO_HSM: ReadonlySet<P11CallName> = new Set<P11CallName>([
  'C_CloseSession',
  'C_CloseAllSessions',
  'C_FindObjects',
]);
const EMPTY_CALL = { instance: NO_INSTANCE, body: null, version: 0, handles: [0] } as const;

/** It has nothing on its HSM, but is lost with it like any other mount. */
class EmptyMount extends Mount {
  constructor(member: Member) {
    super(member, new Map());
  }
}

/** The HSM that stands for a program's own SoftHSM2. It does none of the work. */
export class AssignedHsm implements Disposable {
  /** the number of programs that each HSM has */
  static readonly #loads = new WeakMap<Member, number>();
  readonly #members: () => readonly Member[];
  #mount: EmptyMount | undefined;
  #wasLost = false;

  /** @param members none while the daemon starts or stops, which no program may notice */
  constructor(members: () => readonly Member[]) {
    this.#members = members;
    this.#assign();
  }

  get id(): string | undefined {
    return this.#mount?.isOpen ? this.#mount.member.id : undefined;
  }

  /** Whether the program's HSM was lost since the last time that this was asked. */
  takeLoss(): boolean {
    if (this.#members().length > 0) this.#leaveIfLost();
    const wasLost = this.#wasLost;
    this.#wasLost = false;
    return wasLost;
  }

  /**
   * Sends an empty request in a call's place, so that the call waits and fails as the HSMs do.
   * @throws KeyspanError
   */
  async reach(call: P11CallName): Promise<void> {
    if (NEEDS_NO_HSM.has(call) || this.#members().length === 0) return;
    const ask = (mount: Mount): Promise<unknown> => {
      if (call === 'C_Initialize') return mount.ask('directory-open', {});
      const isAboutSlots = CALLS_WITHOUT_SESSION.has(call) && call !== 'C_OpenSession';
      return isAboutSlots
        ? mount.ask('directory-call', {})
        : mount.ask('partition-call', EMPTY_CALL);
    };
    await withFailover(() => this.#open(), ask).catch((error: unknown) => {
      if (this.#members().length > 0) throw error;
    });
  }

  async #open(): Promise<Mount> {
    this.#leaveIfLost();
    if (!this.#mount) await waitForAnyHsm(this.#members, deadlineIn(LIMITS.request_timeout_ms));
    const mount = this.#mount ?? this.#assign();
    if (mount) return mount;
    throw new KeyspanError('VaultUnavailable', 'no HSM on this machine is in service');
  }

  #assign(): Mount | undefined {
    const weigh = (member: Member): number =>
      member.isLeaving || member.supervisor.isLate
        ? Number.MAX_SAFE_INTEGER
        : (AssignedHsm.#loads.get(member) ?? 0);
    const active = this.#members().filter(({ channel }) => channel);
    const [member] = active.sort((a, b) => weigh(a) - weigh(b));
    this.#mount = member && new EmptyMount(member);
    this.#count(1);
    return this.#mount;
  }

  #leaveIfLost(): void {
    if (!this.#mount?.isLost) return;
    this.#wasLost = true;
    this[Symbol.dispose]();
  }

  #count(change: number): void {
    const member = this.#mount?.member;
    if (member) AssignedHsm.#loads.set(member, (AssignedHsm.#loads.get(member) ?? 0) + change);
  }

  [Symbol.dispose](): void {
    this.#count(-1);
    this.#mount = undefined;
  }
}
