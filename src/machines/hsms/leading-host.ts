import type { HostedHsm, HostedSupervisor, HsmHost } from '../../cluster/startup/hsm-host.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmId } from '../../core/ids.js';
import type { Channel } from '../../cluster/supervision/channel.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Term } from '../leases/term.js';
import { MACHINE_ID, type MachineRecord } from '../records/records.js';
import type { Roster } from '../records/roster.js';
import type { HsmAccess } from './hsm-access.js';
import { HsmLink, type LinkOptions } from './hsm-link.js';
import type { ProcessStatus } from './hsm-processes.js';

/** Where the leader's clusters have their HSMs: it chooses a machine for each, and connects. */
export class LeadingHost implements HsmHost {
  readonly #term: Term;
  readonly #roster: Roster;
  readonly #access: HsmAccess;
  readonly #placed = new Map<HsmId, { readonly cluster: ClusterId; readonly machine: string }>();

  /** @param roster one that has reached the start of the term */
  constructor(term: Term, roster: Roster, access: HsmAccess) {
    this.#term = term;
    this.#roster = roster;
    this.#access = access;
  }

  get hasOtherMachines(): boolean {
    return this.#roster.machines.length > 1;
  }

  supervise(hsm: HostedHsm): HostedSupervisor {
    const machine = this.#roster.placement(hsm.id) ?? this.#choose(hsm);
    this.#placed.set(hsm.id, { cluster: hsm.cluster, machine });
    const options = { hsm, access: this.#access, roster: this.#roster, term: this.#term.number };
    // an HSM that the next leader has not reached yet would still obey this one
    const maySend = (): boolean => this.#term.isValid;
    return new LeadingLink({ ...options, maySend }, machine, this.#term);
  }

  /** A machine of the HSM's zone if there is one, and then the one with the fewest of its peers. */
  #choose({ member: { record }, cluster }: HostedHsm): string {
    const { machines } = this.#roster;
    const peers = [...this.#placed.values()].filter((one) => one.cluster === cluster);
    const rank = ({ id, zone, isFirst }: MachineRecord): number[] => [
      // an HSM that already has a token is from before the installation moved to etcd
      Number(record.serial !== null && !isFirst),
      Number(!record.az.endsWith(zone)),
      Number(!this.#roster.presence(id)),
      peers.filter(({ machine }) => machine === id).length,
    ];
    const [best] = machines.sort((a, b) => compareRanks(rank(a), rank(b)));
    if (!best) throw new KeyspanError('StoreCorrupt', 'The store lists no machine.');
    return best.id;
  }

  /** Each machine does this for its own HSMs. */
  async killLeftover(): Promise<void> {}

  async erase(hsm: HsmId): Promise<boolean> {
    const machine = this.#roster.placement(hsm) ?? this.#placed.get(hsm)?.machine;
    this.#placed.delete(hsm);
    if (machine !== undefined && this.#roster.machine(machine)) {
      const erasing = this.#access.erase(machine, { hsm, term: this.#term.number });
      if (!(await erasing.then(() => true).catch(() => false))) return false;
    }
    const writes = [{ op: 'delete', key: KEYSPACE.machineHsm(hsm) }] as const;
    await this.#term.store.commit({ compares: [], writes });
    return true;
  }
}

const compareRanks = (a: readonly number[], b: readonly number[]): number =>
  a.map((value, at) => value - (b[at] ?? 0)).find((difference) => difference !== 0) ?? 0;

/** The leader's link, which brings the HSM into service. */
class LeadingLink extends HsmLink<HostedHsm> {
  readonly machine: string;
  readonly #term: Term;

  constructor(options: LinkOptions<HostedHsm>, machine: string, term: Term) {
    super(options);
    this.machine = machine;
    this.#term = term;
  }

  protected isWanted(): boolean {
    return this.#term.isValid;
  }

  /** Stores the choice of machine, which makes that machine start the process. */
  protected async place(): Promise<void> {
    const { roster, hsm } = this.options;
    if (roster.placement(hsm.id) !== undefined) return;
    const key = KEYSPACE.machineHsm(hsm.id);
    const writes = [
      { op: 'put', key, value: MACHINE_ID.encode({ machine: this.machine }) },
    ] as const;
    await roster.waitFor(await this.#term.store.commit({ compares: [], writes }));
  }

  protected async prepare(channel: Channel, { serial }: ProcessStatus): Promise<void> {
    const { hsm } = this.options;
    try {
      if (serial !== undefined) await hsm.tokenCreated(serial);
      await hsm.prepare(channel);
    } catch (error) {
      // followers may be using the process, so it is not replaced for a problem of the store
      const isOfStore = isKeyspanError(error) && error.code.startsWith('Store');
      if (!channel.closed.aborted && !isOfStore) this.#replaceProcess();
      hsm.log.warn({ err: error, hsm: hsm.id }, 'the HSM could not be brought into service');
      throw error;
    }
  }

  crash(): void {
    this.#replaceProcess();
    this.disconnect();
  }

  #replaceProcess(): void {
    const { access, hsm, term } = this.options;
    access.crash(this.machine, { hsm: hsm.id, term }).catch((error: unknown) => {
      hsm.log.warn({ err: error, hsm: hsm.id }, 'the HSM could not be restarted');
    });
  }
}
