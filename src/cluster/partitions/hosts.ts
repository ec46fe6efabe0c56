import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { MissingCopies } from '../keys/missing-copies.js';
import type { Member } from '../records/member.js';
import { waitWhileExpected } from '../sessions/wait-for-hsm.js';
import { Mount } from './mount.js';

export interface HostsOptions {
  readonly members: () => readonly Member[];
  readonly missingCopies: MissingCopies;
  /** requests the repair of an HSM */
  readonly repair: (member: Member, reason: string) => void;
}

/** Chooses the HSMs that serve partitions. */
export class Hosts {
  readonly #options: HostsOptions;
  readonly #mounts = new Set<Mount>();

  constructor(options: HostsOptions) {
    this.#options = options;
  }

  /**
   * Unpacks a partition on an HSM that has all its files, preferring one on this machine, and
   * then the one that serves the fewest partitions.
   * @throws KeyspanError VaultUnavailable if no HSM can serve the partition
   */
  async mount(serial: string, files: ReadonlyMap<string, HsmKeyId>): Promise<Mount> {
    const { members, repair } = this.#options;
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const failed = new Set<Member>();
    const candidates = (): Member[] => this.#rank(files).filter((one) => !failed.has(one));
    let cause: unknown;
    while (await waitWhileExpected(members, () => candidates().length > 0, deadline)) {
      const [member] = candidates();
      if (!member) continue;
      try {
        const mount = await Mount.open(member, serial, files);
        this.#mounts.add(mount);
        return mount;
      } catch (error) {
        cause = error;
        failed.add(member);
        if (isKeyspanError(error, 'HsmKeyNotFound')) repair(member, 'lacks a file of a token');
      }
    }
    throw new KeyspanError('VaultUnavailable', 'no HSM can serve the token', { cause });
  }

  /**
   * Sorts the HSMs by preference. Those recorded as missing a file come last but are still tried,
   * because that information may be out of date.
   */
  #rank(files: ReadonlyMap<string, HsmKeyId>): Member[] {
    const { members, missingCopies } = this.#options;
    for (const mount of this.#mounts) if (!mount.isOpen) this.#mounts.delete(mount);
    const ids = [...files.values()];
    const cost = (member: Member): number => {
      const lacks = ids.some((id) => missingCopies.hsmsWithout(id)?.has(member.id));
      const isUnfit = lacks || member.isLeaving || member.supervisor.isLate;
      const load = [...this.#mounts].filter((mount) => mount.member === member).length;
      const distance = member.supervisor.isFar ? 2 * LIMITS.partitions_max : 0;
      return isUnfit ? Number.MAX_SAFE_INTEGER : distance + load;
    };
    const serving = members().filter(({ channel }) => channel);
    return serving.sort((a, b) => cost(a) - cost(b));
  }
}
