import { randomBytes, randomInt } from 'node:crypto';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import type { MechanismInfo } from '../../protocol/hsm/partition-frames.js';
import type { ClusterFollower } from '../following.js';
import { requestFromAnyHsm } from '../records/member.js';
import { waitForAnyHsm } from '../sessions/wait-for-hsm.js';
import { PartitionCatalog } from './catalog.js';
import type { FileCommitOptions } from './file-commits.js';
import { Hosts, type HostsOptions } from './hosts.js';
import { Partition, slotOfSerial, type PartitionLeader, type TokenSettings } from './partition.js';

/** The slot ids of tokens are far above the small ids of free slots, and below 2^31. */
const FIRST_SLOT = 2 ** 28;
const SLOT_END = 2 ** 31;
const SLOT_GAP_MAX = 2 ** 12;

interface PartitionsOptions extends FileCommitOptions, HostsOptions {
  readonly id: ClusterId;
  readonly follower?: ClusterFollower | undefined;
}

/** The tokens of the `softhsm` profile in one cluster (see DESIGN.md). */
export class Partitions {
  readonly #options: PartitionsOptions;
  readonly #leader: PartitionLeader | undefined;
  readonly #hosts: Hosts;
  /** by slot; includes partitions that are being created */
  readonly #partitions = new Map<number, Partition>();
  readonly #creating = new Set<Partition>();
  /** built on first use, so that it costs nothing in other profiles */
  #index: PartitionCatalog | undefined;
  #mechanisms: readonly MechanismInfo[] | undefined;

  constructor(options: PartitionsOptions) {
    this.#options = options;
    this.#leader = options.follower?.changeTokens(options.id);
    this.#hosts = new Hosts(options);
  }

  get #catalog(): PartitionCatalog {
    if (this.#index) return this.#index;
    this.#index = new PartitionCatalog(this.#options.ledger, (serial) => this.#changed(serial));
    for (const serial of this.#index.serials()) this.#changed(serial);
    return this.#index;
  }

  #changed(serial: string): void {
    const partition = this.#partitions.get(slotOfSerial(serial)) ?? this.#add(serial);
    partition.changed();
    if (!partition.info && !this.#creating.has(partition)) this.#partitions.delete(partition.slot);
  }

  #add(serial: string): Partition {
    const { follower } = this.#options;
    const following = follower && {
      leader: this.#leader,
      requireCurrent: () => follower.requireCurrent(),
    };
    const options = { ...this.#options, ...following, catalog: this.#catalog, hosts: this.#hosts };
    const partition = new Partition(serial, options);
    this.#partitions.set(partition.slot, partition);
    return partition;
  }

  /** All tokens, sorted by slot, which is the order of their creation. */
  list(): Partition[] {
    const all = this.#catalog.serials().flatMap((serial) => this.find(slotOfSerial(serial)) ?? []);
    return all.sort((a, b) => a.slot - b.slot);
  }

  find(slot: number): Partition | undefined {
    void this.#catalog;
    const partition = this.#partitions.get(slot);
    return partition?.info && partition;
  }

  /** @throws KeyspanError VaultKeyMissing */
  require(serial: string): Partition {
    const partition = this.find(slotOfSerial(serial));
    if (partition?.serial === serial) return partition;
    throw new KeyspanError('VaultKeyMissing', 'the token was deleted');
  }

  /** @throws KeyspanError LimitExceededException, VaultNotDurable, VaultUnavailable */
  async create(settings: TokenSettings): Promise<Partition> {
    if (this.#leader) return this.require(await this.#leader.create(settings));
    void this.#catalog;
    if (this.#partitions.size >= LIMITS.partitions_max) {
      const message = `A cluster has at most ${LIMITS.partitions_max} tokens. Delete one first.`;
      throw new KeyspanError('LimitExceededException', message);
    }
    const partition = this.#add(this.#newSerial());
    this.#creating.add(partition);
    try {
      const rv = await partition.initialize(settings);
      if (rv === CKR.OK) return partition;
      throw new KeyspanError('HsmDeviceError', `C_InitToken returned ${ckrName(rv)}`);
    } finally {
      this.#creating.delete(partition);
      if (!partition.info) this.#partitions.delete(partition.slot);
    }
  }

  #newSerial(): string {
    const highest = Math.max(0, ...this.#partitions.keys());
    let slot = (highest || randomInt(FIRST_SLOT, 2 * FIRST_SLOT)) + randomInt(1, SLOT_GAP_MAX);
    while (slot >= SLOT_END || this.#partitions.has(slot)) slot = randomInt(FIRST_SLOT, SLOT_END);
    return randomBytes(4).toString('hex') + slot.toString(16).padStart(8, '0');
  }

  /** Lists the mechanisms that SoftHSM2 supports on the HSMs. */
  async mechanisms(): Promise<readonly MechanismInfo[]> {
    if (this.#mechanisms) return this.#mechanisms;
    const { members } = this.#options;
    await waitForAnyHsm(members, deadlineIn(LIMITS.request_timeout_ms));
    const { mechanisms } = await requestFromAnyHsm(members(), 'partition-mechanisms', {});
    return (this.#mechanisms = mechanisms);
  }
}
