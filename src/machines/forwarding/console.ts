import type { Events } from '../../audit/events.js';
import type { ServedClusters } from '../../cluster/clusters.js';
import { fetchHsmStatus } from '../../cluster/records/member.js';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import {
  addReadings,
  TrafficMeter,
  type TrafficReading,
} from '../../console/server/traffic-meter.js';
import type { Machine } from '../machine.js';
import type { Method } from '../peers/messages.js';
import { CONSOLE_VIEWS } from '../../protocol/console/api.js';
import type { ConsoleParts, ServiceViews } from '../../console/views/console-parts.js';
import { VIEW } from './calls.js';

const READ_TRAFFIC: Method<undefined, TrafficReading> = { name: 'read-traffic' };

/** Lets this machine's console show the whole installation, and the others show this machine. */
export function connectConsole(
  { events }: { events: Events },
  machine: Machine,
  { clusters }: ServedClusters,
): Pick<ConsoleParts, 'loadViews' | 'readTraffic'> {
  const meter = new TrafficMeter(events, clusters);
  machine.server.handle(READ_TRAFFIC, () => {
    // only an HSM's status shows how often applications have called it directly
    const own = clusters.all.flatMap(({ members }) =>
      members.filter((one) => !one.supervisor.isFar),
    );
    for (const member of own) void fetchHsmStatus(member);
    return meter.read();
  });
  const others = new OtherMachines(machine);
  return {
    loadViews: () => Promise.resolve(forwardViews(machine)),
    readTraffic: () => others.read().reduce(addReadings, meter.read()),
  };
}

function forwardViews({ leader }: Machine): ServiceViews {
  const names = Object.keys(CONSOLE_VIEWS) as (keyof ServiceViews)[];
  const forward = (name: keyof ServiceViews) => (params: object, peer: string) =>
    leader.call(VIEW, { name, params, peer }, deadlineIn(2 * LIMITS.request_timeout_ms));
  return Object.fromEntries(names.map((name) => [name, forward(name)])) as unknown as ServiceViews;
}

/** The traffic of the other machines. A frame does not wait for them, so it lags by one reading. */
class OtherMachines {
  readonly #machine: Machine;
  readonly #readings = new Map<string, TrafficReading>();
  readonly #asking = new Set<string>();
  /** after this, the machines have stopped counting */
  #keptUntil: Deadline = -Infinity;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  read(): TrafficReading[] {
    const { roster, record } = this.#machine;
    if (hasPassed(this.#keptUntil)) this.#readings.clear();
    this.#keptUntil = deadlineIn(LIMITS.console_linger_ms);
    const others = roster.machines.filter(({ id }) => id !== record.id);
    for (const { id } of others) if (!this.#asking.has(id)) void this.#ask(id);
    return others.flatMap(({ id }) => this.#readings.get(id) ?? []);
  }

  async #ask(id: string): Promise<void> {
    this.#asking.add(id);
    const answer = await this.#machine.peers
      .call(id, READ_TRAFFIC, undefined)
      .catch(() => undefined);
    this.#asking.delete(id);
    const reading = answer ?? withoutRates(this.#readings.get(id));
    if (reading) this.#readings.set(id, reading);
  }
}

/** What remains of a machine that does not answer: its counts and its samples. */
function withoutRates(last: TrafficReading | undefined): TrafficReading | undefined {
  if (!last) return undefined;
  const clusters = Object.entries(last.clusters).map(
    ([id, one]) =>
      [id, { ...one, traffic: { ...one.traffic, rate: 0, latency: undefined } }] as const,
  );
  return { hsms: {}, clusters: Object.fromEntries(clusters) };
}
