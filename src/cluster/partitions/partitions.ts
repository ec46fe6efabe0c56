import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { slotOfSerial } from '../../core/pkcs11-libraries/slot-id.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { NativeMechanismInfo } from '../../protocol/hsm/partition-frames.js';
import type { ServedState } from '../keys/cluster-state.js';
import { requestFromAnyHsm } from '../records/member.js';
import { waitForAnyHsm } from '../sessions/wait-for-hsm.js';
import { PartitionCatalog } from './catalog.js';
import { Hosts, type HostsOptions } from './hosts.js';
import { type Partition, type PartitionOptions, type TokenSettings } from './partition.js';

type PartitionsOptions = HostsOptions & Pick<ServedState, 'ledger'>;

/** The tokens of the `softhsm` profile in one cluster (see DESIGN.md). */
export abstract class Partitions<
  O extends PartitionsOptions = PartitionsOptions,
  P extends Partition = Partition,
> {
  protected readonly options: O;
  readonly #hosts: Hosts;
  /** by slot; includes partitions that are being created */
  protected readonly partitions = new Map<number, P>();
  protected readonly creating = new Set<Partition>();
  /** built on first use, so that it costs nothing in other profiles */
  #index: PartitionCatalog | undefined;
  #library: HsmResults['partition-mechanisms'] | undefined;

  constructor(options: O) {
    this.options = options;
    this.#hosts = new Hosts(options);
  }

  protected get catalog(): PartitionCatalog {
    if (this.#index) return this.#index;
    this.#index = new PartitionCatalog(this.options.ledger, (serial) => this.#changed(serial));
    for (const serial of this.#index.serials()) this.#changed(serial);
    return this.#index;
  }

  #changed(serial: string): void {
    const partition = this.partitions.get(slotOfSerial(serial)) ?? this.add(serial);
    partition.changed();
    if (!partition.info && !this.creating.has(partition)) this.partitions.delete(partition.slot);
  }

  protected add(serial: string): P {
    const partition = this.build(serial, { catalog: this.catalog, hosts: this.#hosts });
    this.partitions.set(partition.slot, partition);
    return partition;
  }

  /** All tokens, sorted by slot, which is the order of their creation. */
  list(): P[] {
    const all = this.catalog.serials().flatMap((serial) => this.find(slotOfSerial(serial)) ?? []);
    return all.sort((a, b) => a.slot - b.slot);
  }

  find(slot: number): P | undefined {
    void this.catalog;
    const partition = this.partitions.get(slot);
    return partition?.info && partition;
  }

  /** @throws KeyspanError VaultKeyMissing */
  require(serial: string): P {
    const partition = this.find(slotOfSerial(serial));
    if (partition?.serial === serial) return partition;
    throw new KeyspanError('VaultKeyMissing', 'the token was deleted');
  }

  /** @throws KeyspanError LimitExceededException, VaultNotDurable, VaultUnavailable */
  abstract create(settings: TokenSettings): Promise<P>;
  protected abstract build(serial: string, options: PartitionOptions): P;

  /** Lists the mechanisms that SoftHSM2 supports on the HSMs. */
  async mechanisms(): Promise<readonly NativeMechanismInfo[]> {
    return (await this.describeLibrary()).mechanisms;
  }

  async describeLibrary(): Promise<HsmResults['partition-mechanisms']> {
    if (this.#library) return this.#library;
    const { members } = this.options;
    await waitForAnyHsm(members, deadlineIn(LIMITS.request_timeout_ms));
    return (this.#library = await requestFromAnyHsm(members(), 'partition-mechanisms', {}));
  }
}
