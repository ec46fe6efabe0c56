import { randomBytes, randomInt } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import { TOKEN_FILE, TOKEN_LABEL_BYTES } from '../../protocol/hsm/partition-frames.js';
import {
  commitFiles,
  commitPrepared,
  type FileCommitOptions,
  type SealFile,
  type WrittenCommit,
} from './file-commits.js';
import type { HostsOptions } from './hosts.js';
import type { Mount } from './mount.js';
import {
  Partition,
  withFailover,
  WRONG_PIN_FLAGS,
  type PartitionOptions,
  type TokenSettings,
} from './partition.js';
import { Partitions } from './partitions.js';

/** The slot ids of tokens are far above the small ids of free slots, and below 2^31. */
const FIRST_SLOT = 2 ** 28;
const SLOT_END = 2 ** 31;
const SLOT_GAP_MAX = 2 ** 12;

/** The tokens on the daemon that commits their files. */
export class LeaderPartitions extends Partitions<
  FileCommitOptions & HostsOptions,
  LeaderPartition
> {
  protected build(serial: string, options: PartitionOptions): LeaderPartition {
    return new LeaderPartition(serial, { ...this.options, ...options });
  }

  async create(settings: TokenSettings): Promise<LeaderPartition> {
    void this.catalog;
    if (this.partitions.size >= LIMITS.partitions_max) {
      const message = `A cluster has at most ${LIMITS.partitions_max} tokens. Delete one first.`;
      throw new KeyspanError('LimitExceededException', message);
    }
    const partition = this.add(this.#newSerial());
    this.creating.add(partition);
    try {
      const rv = await partition.initialize(settings);
      if (rv === CKR.OK) return partition;
      throw new KeyspanError('HsmDeviceError', `C_InitToken returned ${ckrName(rv)}`);
    } finally {
      this.creating.delete(partition);
      if (!partition.info) this.partitions.delete(partition.slot);
    }
  }

  #newSerial(): string {
    const highest = Math.max(0, ...this.partitions.keys());
    let slot = (highest || randomInt(FIRST_SLOT, 2 * FIRST_SLOT)) + randomInt(1, SLOT_GAP_MAX);
    while (slot >= SLOT_END || this.partitions.has(slot)) slot = randomInt(FIRST_SLOT, SLOT_END);
    return randomBytes(4).toString('hex') + slot.toString(16).padStart(8, '0');
  }
}

class LeaderPartition extends Partition<PartitionOptions & FileCommitOptions> {
  /** The ledger entries of all files, with that of the token file last. */
  get #entries(): HsmKeyId[] {
    const objects = [...this.files].flatMap(([file, id]) => (file === TOKEN_FILE ? [] : id));
    return objects.concat(this.files.get(TOKEN_FILE) ?? []);
  }

  protected commitFiles(change: WrittenCommit, seal: SealFile): Promise<HsmKeyId[]> {
    return commitFiles(this.options, change, seal);
  }

  /**
   * Commits the files that a call on a follower changed.
   * @param earlier the ledger entries of an attempt whose outcome the follower does not know
   * @throws KeyspanError StoreConflict if another machine has changed its files meanwhile
   */
  commitFor(
    change: WrittenCommit,
    seal: SealFile,
    earlier: readonly HsmKeyId[],
  ): Promise<readonly HsmKeyId[]> {
    return this.alone(async () => {
      const { written, obsolete, unchanged = [] } = change;
      const isLive = (id: HsmKeyId): boolean => this.options.ledger.get(id)?.state === 'live';
      if (earlier.some(isLive)) return earlier;
      const count = this.objectCount + written.files.length - obsolete.length;
      if (!obsolete.concat(unchanged).every(isLive) || count > LIMITS.partition_objects_max) {
        throw new KeyspanError('StoreConflict');
      }
      return await commitFiles(this.options, change, seal);
    });
  }

  protected initializeToken(settings: TokenSettings): Promise<number> {
    // mount only the token file, so that the new directory has none of the old objects
    const own = new Map([...this.files].filter(([file]) => file === TOKEN_FILE));
    const open = (): Promise<Mount> => this.options.hosts.mount(this.serial, own);
    return withFailover(open, async (mount) => {
      try {
        return await this.#initializeOn(mount, settings);
      } finally {
        if (this.current.mount !== mount) mount.close();
      }
    });
  }

  async #initializeOn(mount: Mount, { label, soPin, pin }: TokenSettings): Promise<number> {
    const padded = Buffer.alloc(TOKEN_LABEL_BYTES, ' ');
    padded.write(label);
    const fields = { mount: mount.id, label: padded, soPin, ...(pin && { pin }) };
    const { rv, changes } = await mount.ask('partition-init', fields);
    if (!changes) return rv;
    const info = { label, flags: (changes.flags ?? 0) & ~WRONG_PIN_FLAGS };
    const written = { serial: this.serial, files: changes.written, info };
    await this.commitWritten(mount, { written, obsolete: this.#entries });
    this.endSessions(mount);
    return rv;
  }

  /** Deletes the token with all its objects. */
  delete(): Promise<void> {
    return this.alone(async () => {
      const obsolete = this.#entries;
      if (obsolete.length > 0) await commitPrepared(this.options, { obsolete }, []);
      this.endSessions(undefined);
    });
  }
}
