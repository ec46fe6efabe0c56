import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TOKEN_FILE } from '../../protocol/hsm/partition-frames.js';
import type { MissingCopies } from '../keys/missing-copies.js';
import type { Member } from '../records/member.js';
import { waitWhileExpected } from '../sessions/wait-for-hsm.js';
import type { StoredPartition } from './catalog.js';
import { Mount } from './mount.js';

export interface HostsOptions {
  readonly members: () => readonly Member[];
  readonly missingCopies: MissingCopies;
  /** the number of HSMs that must have a file before it is committed */
  readonly needed: () => number;
  /** requests the repair of an HSM, on the daemon that repairs */
  readonly repair?: (member: Member, reason: string) => void;
}

/** Why no HSM mounted a partition. */
interface HostRefusal {
  /** the files that each HSM lacks, for the HSMs that said so */
  readonly lacking: ReadonlyMap<Member, readonly HsmKeyId[]>;
  readonly cause: unknown;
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
   * then the one that serves the fewest partitions. Objects that no HSM has are left out.
   * @throws KeyspanError VaultUnavailable if no HSM can serve the partition
   */
  async mount(serial: string, files: ReadonlyMap<string, HsmKeyId>): Promise<Mount> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    let result = await this.#mountOnAny({ serial, files }, [], deadline);
    if (result instanceof Mount) return result;
    const lost = this.#findLost(result).filter((id) => id !== files.get(TOKEN_FILE));
    if (lost.length > 0) result = await this.#mountOnAny({ serial, files }, lost, deadline);
    if (result instanceof Mount) return result;
    const { cause, lacking } = result;
    const tokenFile = files.get(TOKEN_FILE);
    const lacksTokenFile = (member: Member): boolean =>
      tokenFile !== undefined && lacking.get(member)?.includes(tokenFile) === true;
    const isTokenLost = lacking.size > 0 && this.#options.members().every(lacksTokenFile);
    const message = 'no HSM can serve the token';
    if (!isTokenLost) throw new KeyspanError('VaultUnavailable', message, { cause });
    throw new KeyspanError('VaultUnavailable', `${message}, because its label and PINs are lost`, {
      detail: toUnavailableDetail('token-lost'),
    });
  }

  /** Whether every HSM is in service and lacks a file, as far as the repairs have found out. */
  isLost(file: HsmKeyId): boolean {
    const { members, missingCopies } = this.#options;
    const lacking = missingCopies.hsmsWithout(file);
    if (!lacking) return false;
    return members().every(({ id, channel }) => channel && lacking.has(id));
  }

  /** Predicts whether `mount` would succeed now, without asking an HSM. */
  canMount(files: ReadonlyMap<string, HsmKeyId>): boolean {
    const { members, needed } = this.#options;
    const serving = members().filter(({ channel }) => channel);
    // see `#findLost`
    const mayLeaveOut = members().length - serving.length < needed();
    const ids = mayLeaveOut ? [files.get(TOKEN_FILE) ?? []].flat() : [...files.values()];
    return serving.some((member) => !this.#lacksAny(member, ids));
  }

  #lacksAny({ id: hsm }: Member, ids: readonly HsmKeyId[]): boolean {
    return ids.some((id) => this.#options.missingCopies.hsmsWithout(id)?.has(hsm));
  }

  async #mountOnAny(
    partition: Pick<StoredPartition, 'serial' | 'files'>,
    lost: readonly HsmKeyId[],
    deadline: Deadline,
  ): Promise<Mount | HostRefusal> {
    const { members, repair } = this.#options;
    // by channel, so that an HSM is tried again after a restart
    const tried = new Set<Member['channel']>();
    const candidates = (): Member[] =>
      this.#rank(partition.files).filter(({ channel }) => !tried.has(channel));
    const lacking = new Map<Member, readonly HsmKeyId[]>();
    let cause: unknown;
    while (await waitWhileExpected(members, () => candidates().length > 0, deadline)) {
      const [member] = candidates();
      if (!member) continue;
      tried.add(member.channel);
      try {
        const opened = await Mount.open(member, partition, lost);
        if (opened instanceof Mount) {
          this.#mounts.add(opened);
          return opened;
        }
        lacking.set(member, opened);
        repair?.(member, 'lacks a file of a token');
      } catch (error) {
        cause = error;
      }
    }
    return { lacking, cause };
  }

  /**
   * Finds the files that no HSM has. If so many HSMs did not answer that all copies of a file could
   * be on them, nothing counts as lost: an application might replace a key that it does not find.
   */
  #findLost({ lacking }: HostRefusal): HsmKeyId[] {
    const { members, needed } = this.#options;
    if (members().filter((member) => !lacking.has(member)).length >= needed()) return [];
    const [first = [], ...others] = [...lacking.values()].map((ids) => new Set(ids));
    return [...first].filter((id) => others.every((ids) => ids.has(id)));
  }

  /**
   * Sorts the HSMs by preference. Those recorded as missing a file come last but are still tried,
   * because that information may be out of date.
   */
  #rank(files: ReadonlyMap<string, HsmKeyId>): Member[] {
    const { members } = this.#options;
    for (const mount of this.#mounts) if (!mount.isOpen) this.#mounts.delete(mount);
    const ids = [...files.values()];
    const cost = (member: Member): number => {
      const isUnfit = this.#lacksAny(member, ids) || member.isLeaving || member.supervisor.isLate;
      const load = [...this.#mounts].filter((mount) => mount.member === member).length;
      const distance = member.supervisor.isFar ? 2 * LIMITS.partitions_max : 0;
      return isUnfit ? Number.MAX_SAFE_INTEGER : distance + load;
    };
    const serving = members().filter(({ channel }) => channel);
    return serving.sort((a, b) => cost(a) - cost(b));
  }
}
