import { deadlineIn, within } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { Condition } from '../../core/tasks/condition.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry, StoreReader } from '../../store/store.js';
import { WatchCache } from '../../store/watch-cache.js';
import {
  MACHINE,
  MACHINE_ID,
  PRESENCE,
  type MachineRecord,
  type PresenceRecord,
} from './records.js';

export interface Leader {
  readonly machine: string;
  /** the revision at which it was elected, which is higher for each later leader */
  readonly term: number;
}

/**
 * The machines of the installation, which of them hold a lease, and the leader. Unlike a cache it
 * can be read while its watch is broken, so a caller that needs it current must call `waitFor`.
 */
export class Roster implements AsyncDisposable {
  /** notified after each change */
  readonly changes = new Condition();
  readonly #listeners = new Set<() => void>();
  readonly #known = new Map<string, Entry>();
  #entries!: WatchCache<true>;

  static async open(store: StoreReader): Promise<Roster> {
    const roster = new Roster();
    const early: string[] = [];
    let onChange = (keys: readonly string[]): void => void early.push(...keys);
    roster.#entries = await WatchCache.open(store, KEYSPACE.machine, () => true, {
      onEntry: (entry) => roster.#known.set(entry.key, entry),
      onChange: (keys) => onChange(keys),
    });
    onChange = (keys) => roster.#dropDeleted(keys);
    onChange(early);
    return roster;
  }

  #dropDeleted(keys: readonly string[]): void {
    for (const key of keys)
      if (!tryOr(() => this.#entries.get(key) ?? false, true)) this.#known.delete(key);
    for (const listener of this.#listeners) listener();
    this.changes.notify();
  }

  /** @param listener must not throw */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** sorted by zone and name */
  get machines(): MachineRecord[] {
    const all = [...this.#known.values()].filter(({ key }) =>
      key.startsWith(KEYSPACE.machineRecords),
    );
    const order = ({ zone, name }: MachineRecord): string => `${zone} ${name}`;
    return all.map(MACHINE.decode).sort((a, b) => (order(a) < order(b) ? -1 : 1));
  }

  /** the machines that hold a lease */
  get present(): MachineRecord[] {
    return this.machines.filter(({ id }) => this.presence(id));
  }

  get leader(): Leader | undefined {
    const entry = this.#known.get(KEYSPACE.machineLeader);
    return entry && { machine: MACHINE_ID.decode(entry).machine, term: entry.modRevision };
  }

  machine(id: string): MachineRecord | undefined {
    const entry = this.#known.get(KEYSPACE.machineRecord(id));
    return entry && MACHINE.decode(entry);
  }

  /** @returns undefined if the machine holds no lease */
  presence(id: string): PresenceRecord | undefined {
    const entry = this.#known.get(KEYSPACE.machinePresence(id));
    return entry && PRESENCE.decode(entry);
  }

  /** The id of the machine that runs an HSM; undefined until the leader has chosen one. */
  placement(hsm: string): string | undefined {
    const entry = this.#known.get(KEYSPACE.machineHsm(hsm));
    return entry && MACHINE_ID.decode(entry).machine;
  }

  /** A machine's name for messages, or its id if it was removed. */
  label(id: string): string {
    return this.machine(id)?.name ?? id;
  }

  /** @throws KeyspanError KeyspanDeadlineExceeded */
  waitFor(revision: number): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    return within(this.#entries.waitFor(revision), deadline, 'reading the list of machines');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entries[Symbol.asyncDispose]();
  }
}
