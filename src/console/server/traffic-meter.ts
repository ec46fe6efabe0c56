import type { Events } from '../../audit/events.js';
import type { ClusterSet } from '../../cluster/clusters.js';
import type { Member } from '../../cluster/records/member.js';
import { monotonic } from '../../core/clock.js';
import { LIMITS } from '../../core/limits.js';
import type {
  Latency,
  LiveFrame,
  LiveHsm,
  SampledRequest,
} from '../../protocol/keyspan/console-frames.js';
import { RequestSampler } from './request-sampler.js';

/** The requests that one daemon, or several, have served recently. */
export interface TrafficReading extends Pick<LiveFrame, 'traffic' | 'requests' | 'failovers'> {
  readonly hsms: Readonly<Record<string, Pick<LiveHsm, 'rate' | 'latency'>>>;
}

const RATE_WINDOW_MS = 900;

/** The rate of a counter, over about the last second. */
class Rate {
  #readings: { readonly atMs: number; readonly count: number }[] = [];

  read(count: number): number {
    const atMs = monotonic();
    while (atMs - (this.#readings[1]?.atMs ?? atMs) > RATE_WINDOW_MS) this.#readings.shift();
    const [first] = this.#readings;
    this.#readings.push({ atMs, count });
    if (!first || atMs === first.atMs) return 0;
    return Math.max(0, Math.round(((count - first.count) * 1_000) / (atMs - first.atMs)));
  }
}

function findRate(rates: WeakMap<Member, Rate>, member: Member): Rate {
  const rate = rates.get(member) ?? new Rate();
  rates.set(member, rate);
  return rate;
}

interface Watch {
  readonly sampler: RequestSampler;
  readonly rate: Rate;
  readonly hsmRates: WeakMap<Member, Rate>;
  readonly directRates: WeakMap<Member, Rate>;
  readonly expiry: NodeJS.Timeout;
}

/** Observes this daemon's requests from the first reading on, for as long as readings follow. */
export class TrafficMeter {
  readonly #events: Pick<Events, 'watchRequests'>;
  readonly #clusters: Pick<ClusterSet, 'all'>;
  #watch: Watch | undefined;

  constructor(events: Pick<Events, 'watchRequests'>, clusters: Pick<ClusterSet, 'all'>) {
    this.#events = events;
    this.#clusters = clusters;
  }

  read(): TrafficReading {
    const { sampler, rate, hsmRates, directRates, expiry } = (this.#watch ??= this.#start());
    expiry.refresh();
    const members = this.#clusters.all.flatMap((cluster) => cluster.members);
    const hsms = members.map((member) => {
      const { id, supervisor } = member;
      const hsmRate = findRate(hsmRates, member).read(supervisor.requestCount);
      return [id, { rate: hsmRate, latency: sampler.readLatency(id) }] as const;
    });
    // applications send these to an HSM themselves, and its own machine counts them
    const direct = members
      .filter(({ supervisor }) => !supervisor.isFar)
      .reduce((sum, one) => sum + findRate(directRates, one).read(one.supervisor.directCount), 0);
    const { requests, failovers } = sampler;
    const traffic = { ...sampler.endFrame(), rate: rate.read(sampler.count) + direct };
    return { traffic, requests, failovers, hsms: Object.fromEntries(hsms) };
  }

  #start(): Watch {
    const sampler = new RequestSampler();
    this.#events.watchRequests((request) => sampler.observe(request));
    const stop = (): void => {
      this.#events.watchRequests(undefined);
      this.#watch = undefined;
    };
    const expiry = setTimeout(stop, LIMITS.console_linger_ms).unref();
    return {
      sampler,
      rate: new Rate(),
      hsmRates: new WeakMap(),
      directRates: new WeakMap(),
      expiry,
    };
  }
}

/** Combines the readings of two daemons. Percentiles cannot be added, so the higher one counts. */
export function addReadings(one: TrafficReading, other: TrafficReading): TrafficReading {
  const ids = Object.keys({ ...one.hsms, ...other.hsms });
  const [a, b] = [one.traffic, other.traffic];
  return {
    traffic: {
      ...addLoads(a, b),
      failed: a.failed + b.failed,
      failedOver: a.failedOver + b.failedOver,
    },
    requests: newest([...one.requests, ...other.requests]),
    failovers: newest([...one.failovers, ...other.failovers]),
    hsms: Object.fromEntries(ids.map((id) => [id, addLoads(one.hsms[id], other.hsms[id])])),
  };
}

type Load = TrafficReading['hsms'][string];

const addLoads = (a: Load | undefined, b: Load | undefined): Load => ({
  rate: (a?.rate ?? 0) + (b?.rate ?? 0),
  latency: slower(a?.latency, b?.latency),
});

const slower = (a: Latency | undefined, b: Latency | undefined): Latency | undefined =>
  a && b
    ? { medianMs: Math.max(a.medianMs, b.medianMs), p99Ms: Math.max(a.p99Ms, b.p99Ms) }
    : (a ?? b);

const newest = (requests: SampledRequest[]): SampledRequest[] =>
  requests.sort((a, b) => b.atMs - a.atMs).slice(0, LIMITS.console_recent_max);
