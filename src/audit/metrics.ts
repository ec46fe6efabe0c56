import { LIMITS } from '../core/limits.js';
import { SharedRead } from '../core/tasks/shared-read.js';
import type { Exposition, Labels, Sample } from './prometheus.js';

/**
 * Upper bounds of the duration histogram buckets, in milliseconds. An extra bucket holds larger
 * values.
 */
const DURATION_BUCKETS_MS = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000,
] as const;

/** All metrics. Labels must have low cardinality, so never use keys or principals as labels. */
const METRICS = {
  keyspan_requests_total: {
    type: 'counter',
    help: 'Completed requests by endpoint (door), action and code (ok, or the error).',
  },
  keyspan_request_duration_seconds: {
    type: 'histogram',
    help:
      'Duration of requests by action and stage: whole, decide (parsing and authorization), ' +
      'hsm (until the HSM answered).',
  },
  keyspan_inflight_requests: { type: 'gauge', help: 'Requests in flight.' },
  keyspan_queue_depth: {
    type: 'gauge',
    help: 'Waiting and running tasks, by queue: create, and channel (one per HSM).',
  },
  keyspan_hsm_state: { type: 'gauge', help: '1 for the current state of the HSM, else 0.' },
  keyspan_hsm_keys: {
    type: 'gauge',
    help: "Keys on the HSM's token. Reported only while the HSM is responding.",
  },
  keyspan_hsm_operations_total: { type: 'counter', help: 'Operations sent to the HSM.' },
  keyspan_hsm_restarts_total: {
    type: 'counter',
    help: 'Restarts of the HSM process.',
  },
  keyspan_repairs_total: {
    type: 'counter',
    help:
      'Keys that differed between an HSM and the ledger, by kind. The kinds copied, updated ' +
      'and discarded are repairs; unknown and conflicting are counted again at every ' +
      'comparison.',
  },
  keyspan_hsm_state_changes_total: {
    type: 'counter',
    help: 'State changes of HSMs, by new state.',
  },
  keyspan_logins_total: { type: 'counter', help: 'Logins of HSM users by result.' },
  keyspan_refusals_total: {
    type: 'counter',
    help: 'Refused clients and requests, by endpoint (door) and code.',
  },
  keyspan_key_steps_total: { type: 'counter', help: 'State changes of HSM keys.' },
  keyspan_service_events_total: {
    type: 'counter',
    help: 'Automatic rotations and deletions of KMS keys.',
  },
  keyspan_xks_proxy_latency_seconds: {
    type: 'histogram',
    help: "Time that a key store's XKS proxy took to answer, by operation.",
  },
  keyspan_xks_proxy_errors_total: {
    type: 'counter',
    help: 'Failed requests to an XKS proxy, by operation and error, and whether a retry may help.',
  },
  keyspan_xks_key_managers: { type: 'gauge', help: "An XKS proxy's key managers, by state." },
  keyspan_xks_certificate_days_to_expire: {
    type: 'gauge',
    help: "Days until an XKS proxy's certificate expires.",
  },
  keyspan_xks_credential_age_days: {
    type: 'gauge',
    help: 'Days since a key store got its credential for the XKS proxy.',
  },
  keyspan_key_store_throttles_total: {
    type: 'counter',
    help: 'Cryptographic requests for a custom key store that KMS has throttled.',
  },
  keyspan_operator_actions_total: { type: 'counter', help: 'Operator actions by result.' },
  keyspan_daemon_steps_total: { type: 'counter', help: 'Starts and stops of the daemon.' },
  keyspan_machine_leader: { type: 'gauge', help: '1 if this machine is the leader, else 0.' },
  keyspan_machine_serving: {
    type: 'gauge',
    help: '1 if this machine holds its lease in etcd, else 0.',
  },
  keyspan_machines: { type: 'gauge', help: 'Machines of the installation, by state: UP, DOWN.' },
  keyspan_audit_lines_dropped_total: {
    type: 'counter',
    help: 'Dropped audit log lines.',
  },
} as const satisfies Record<string, { type: 'counter' | 'gauge' | 'histogram'; help: string }>;

export type MetricName = keyof typeof METRICS;
type NameOf<Type> = {
  [Name in MetricName]: (typeof METRICS)[Name]['type'] extends Type ? Name : never;
}[MetricName];
export type CounterName = NameOf<'counter'>;
export type HistogramName = NameOf<'histogram'>;

/** A value that is counted elsewhere and read on demand. */
export interface MetricReading {
  readonly name: NameOf<'counter' | 'gauge'>;
  readonly labels?: Labels;
  readonly value: number;
}

type Source = () => Promise<readonly MetricReading[]> | readonly MetricReading[];

/** A histogram of durations. */
export class Histogram {
  readonly #buckets = new Float64Array(DURATION_BUCKETS_MS.length + 1);
  #sumMs = 0;
  #count = 0;

  observe(ms: number): void {
    let at = 0;
    while (at < DURATION_BUCKETS_MS.length && ms > (DURATION_BUCKETS_MS[at] ?? 0)) at += 1;
    this.#buckets[at] = (this.#buckets[at] ?? 0) + 1;
    this.#sumMs += ms;
    this.#count += 1;
  }

  /** Cumulative buckets with bounds in seconds, Prometheus's convention. */
  samples(labels: Labels): Sample[] {
    if (this.#count === 0) return [];
    let below = 0;
    const buckets = Array.from(this.#buckets, (count, at) => {
      below += count;
      const bound = DURATION_BUCKETS_MS[at];
      const le = bound === undefined ? '+Inf' : String(bound / 1_000);
      return { suffix: '_bucket', labels: { ...labels, le }, value: below };
    });
    return [
      ...buckets,
      { suffix: '_sum', labels, value: this.#sumMs / 1_000 },
      { suffix: '_count', labels, value: this.#count },
    ];
  }
}

export class Counter {
  value = 0;

  samples(labels: Labels): Sample[] {
    return [{ labels, value: this.value }];
  }
}

interface MetricSeries {
  readonly name: MetricName;
  readonly labels: Labels;
  readonly value: Counter | Histogram;
}

/** The metrics in Prometheus's text format. */
export interface MetricsText {
  readonly contentType: string;
  readonly body: string;
}

/**
 * The daemon's metrics. Values are plain numbers, and prom-client is loaded only to render them:
 * its own counters and histograms lower the rates of `encrypt` and `http` by about 8 %. There are
 * at most LIMITS.metrics_series_max series; beyond that, values are counted under the metric name
 * without labels.
 */
export class Metrics {
  readonly #series = new Map<string, MetricSeries>();
  readonly #sources: Source[] = [];
  #readings: readonly MetricReading[] = [];
  #exposition: Exposition | undefined;
  readonly #reading = new SharedRead<MetricsText>();

  /** Finds or creates a counter. Hot paths keep the returned object. */
  counter(name: CounterName, labels: Labels = {}): Counter {
    return this.#find(name, labels, () => new Counter()) as Counter;
  }

  /** Finds or creates a histogram of durations in milliseconds. */
  histogram(name: HistogramName, labels: Labels = {}): Histogram {
    return this.#find(name, labels, () => new Histogram()) as Histogram;
  }

  /** Adds a source that is queried every time the metrics are read. */
  addSource(source: Source): void {
    this.#sources.push(source);
  }

  /** All metrics in Prometheus's text format. Concurrent callers may share a text. */
  text(): Promise<MetricsText> {
    return this.#reading.run(() => this.#read());
  }

  async #read(): Promise<MetricsText> {
    const readings = await Promise.all(this.#sources.map(async (source) => await source()));
    this.#readings = readings.flat();
    const exposition = (this.#exposition ??= await this.#expose());
    return { contentType: exposition.contentType, body: await exposition.text() };
  }

  async #expose(): Promise<Exposition> {
    const prometheus = await import('./prometheus.js');
    const names = Object.keys(METRICS) as MetricName[];
    return new prometheus.Exposition(
      names.map((name) => ({ name, ...METRICS[name], samples: () => this.#samples(name) })),
    );
  }

  #samples(name: MetricName): Sample[] {
    const counted = [...this.#series.values()].filter((series) => series.name === name);
    const read = this.#readings.filter((reading) => reading.name === name);
    return [
      ...counted.flatMap(({ value, labels }) => value.samples(labels)),
      ...read.map(({ labels = {}, value }) => ({ labels, value })),
    ];
  }

  #find(
    name: MetricName,
    labels: Labels,
    make: () => MetricSeries['value'],
  ): MetricSeries['value'] {
    const id = JSON.stringify([name, labels]);
    const known = this.#series.get(id);
    if (known) return known.value;
    const isFull = this.#series.size >= LIMITS.metrics_series_max;
    if (isFull && Object.keys(labels).length > 0) return this.#find(name, {}, make);
    const value = make();
    this.#series.set(id, { name, labels, value });
    return value;
  }
}
