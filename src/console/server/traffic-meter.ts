import type { Events, WatchedRequest } from '../../audit/events.js';
import type { ClusterSet } from '../../cluster/clusters.js';
import type { Member } from '../../cluster/records/member.js';
import { monotonic } from '../../core/clock.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ClusterActivity,
  Latency,
  LiveHsm,
  SampledRequest,
} from '../../protocol/console/frames.js';
import { RequestSampler } from './request-sampler.js';

/** The requests that one daemon, or several, have served recently. */
export interface TrafficReading {
  readonly clusters: Readonly<Record<string, ClusterActivity>>;
  readonly hsms: Readonly<Record<string, Pick<LiveHsm, 'rate' | 'latency'>>>;
}

export const NO_ACTIVITY: ClusterActivity = {
  traffic: { rate: 0, failed: 0, failedOver: 0 },
  requests: [],
  failovers: [],
};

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

/** The requests of one cluster. */
class ClusterMeter {
  readonly sampler = new RequestSampler();
  readonly #rate = new Rate();
  readonly #hsmRates = new WeakMap<Member, Rate>();
  readonly #directRates = new WeakMap<Member, Rate>();

  readHsm(member: Member): Load {
    const rate = findRate(this.#hsmRates, member).read(member.supervisor.requestCount);
    return { rate, latency: this.sampler.readLatency(member.id) };
  }

  read(members: readonly Member[]): ClusterActivity {
    const { sampler } = this;
    // applications send these to an HSM themselves, and its own machine counts them
    const direct = members
      .filter(({ supervisor }) => !supervisor.isFar)
      .map((one) => findRate(this.#directRates, one).read(one.supervisor.directCount));
    const rate = direct.reduce((sum, one) => sum + one, this.#rate.read(sampler.count));
    const { requests, failovers } = sampler;
    return { traffic: { ...sampler.endFrame(), rate }, requests, failovers };
  }
}

/** Observes this daemon's requests from the first reading on, for as long as readings follow. */
export class TrafficMeter {
  readonly #events: Pick<Events, 'watchRequests'>;
  readonly #clusters: Pick<ClusterSet, 'all' | 'own'>;
  readonly #meters = new Map<string, ClusterMeter>();
  /** as of the last reading, so that a request need not search the clusters */
  #clusterByHsm = new Map<string, string>();
  #firstCluster: string | undefined;
  #expiry: NodeJS.Timeout | undefined;

  constructor(events: Pick<Events, 'watchRequests'>, clusters: Pick<ClusterSet, 'all' | 'own'>) {
    this.#events = events;
    this.#clusters = clusters;
  }

  read(): TrafficReading {
    (this.#expiry ??= this.#start()).refresh();
    const { all, own } = this.#clusters;
    this.#firstCluster = (own ?? all[0])?.id;
    this.#clusterByHsm = new Map(
      all.flatMap(({ id, members }) => members.map((one) => [one.id, id])),
    );
    for (const id of this.#meters.keys()) {
      if (all.every((one) => one.id !== id)) this.#meters.delete(id);
    }
    const clusters: Record<string, ClusterActivity> = {};
    const hsms: Record<string, Load> = {};
    for (const { id, members } of all) {
      const meter = this.#meters.get(id) ?? new ClusterMeter();
      this.#meters.set(id, meter);
      for (const member of members) hsms[member.id] = meter.readHsm(member);
      clusters[id] = meter.read(members);
    }
    return { clusters, hsms };
  }

  #observe(request: WatchedRequest): void {
    const hsm = request.hsm ?? request.refusedBy ?? request.attempts?.[0]?.hsm ?? request.entry;
    const cluster = request.cluster ?? this.#clusterByHsm.get(hsm ?? '') ?? this.#firstCluster;
    this.#meters.get(cluster ?? '')?.sampler.observe(request);
  }

  #start(): NodeJS.Timeout {
    this.#events.watchRequests((request) => this.#observe(request));
    const stop = (): void => {
      this.#events.watchRequests(undefined);
      this.#meters.clear();
      this.#expiry = undefined;
    };
    return setTimeout(stop, LIMITS.console_linger_ms).unref();
  }
}

/** Combines the readings of two daemons. Percentiles cannot be added, so the higher one counts. */
export const addReadings = (one: TrafficReading, other: TrafficReading): TrafficReading => ({
  clusters: addById(one.clusters, other.clusters, addActivities),
  hsms: addById(one.hsms, other.hsms, addLoads),
});

type ById<T> = Readonly<Record<string, T>>;

function addById<T>(a: ById<T>, b: ById<T>, add: (a: T, b: T) => T): ById<T> {
  const sums = { ...a };
  for (const [id, value] of Object.entries(b)) sums[id] = a[id] ? add(a[id], value) : value;
  return sums;
}

const addActivities = (a: ClusterActivity, b: ClusterActivity): ClusterActivity => ({
  traffic: {
    ...addLoads(a.traffic, b.traffic),
    failed: a.traffic.failed + b.traffic.failed,
    failedOver: a.traffic.failedOver + b.traffic.failedOver,
  },
  requests: newest([...a.requests, ...b.requests]),
  failovers: newest([...a.failovers, ...b.failovers]),
});

type Load = TrafficReading['hsms'][string];

const addLoads = (a: Load, b: Load): Load => ({
  rate: a.rate + b.rate,
  latency: slower(a.latency, b.latency),
});

const slower = (a: Latency | undefined, b: Latency | undefined): Latency | undefined =>
  a && b
    ? { medianMs: Math.max(a.medianMs, b.medianMs), p99Ms: Math.max(a.p99Ms, b.p99Ms) }
    : (a ?? b);

const newest = (requests: SampledRequest[]): SampledRequest[] =>
  requests.sort((a, b) => b.atMs - a.atMs).slice(0, LIMITS.console_recent_max);
