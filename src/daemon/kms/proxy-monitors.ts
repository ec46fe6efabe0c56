// Makes the exchanges with XKS proxies visible: to the operator, and as AWS's metrics.
import type { Events } from '../../audit/events.js';
import type { MetricReading, Metrics } from '../../audit/metrics.js';
import type { StoredKeyStore } from '../../aws/kms/records/key-store-records.js';
import { ProxyMonitor } from '../../aws/external-stores/proxy-monitor.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { ProxyHealth } from '../../protocol/keyspan/key-stores.js';
import type { XksFault } from '../../protocol/xks/failure.js';
import type { Exchange } from '../../protocol/xks/proxy-client.js';

const DAY_MS = 86_400_000;
/** A script may ask for the status in a loop. */
const HEALTH_MAX_AGE_MS = 200;
const RETRYABLE: ReadonlySet<XksFault> = new Set([
  'Unreachable',
  'TimedOut',
  'ThrottlingException',
  'DependencyTimeoutException',
  'InternalException',
]);

/** The monitors of this machine, by key store. They outlive a store's connections. */
export class ProxyMonitors {
  readonly #monitors = new Map<string, ProxyMonitor>();
  readonly #metrics: Metrics;
  readonly #log: Logger;
  #listStores: () => readonly StoredKeyStore[] = () => [];

  constructor(events: Events, log: Logger) {
    this.#metrics = events.metrics;
    this.#log = log;
    events.watchCalls({
      noteRequest: ({ code, keyStore }) => {
        if (code !== 'ThrottlingException' || !keyStore) return;
        const labels = { store: keyStore.customKeyStoreId };
        this.#metrics.counter('keyspan_key_store_throttles_total', labels).value += 1;
      },
    });
  }

  /** Adds the metrics that depend on the stores' records. */
  follow(listStores: () => readonly StoredKeyStore[], simulated: () => number): void {
    this.#listStores = listStores;
    this.#metrics.addSource(() =>
      listStores().flatMap((store) => this.#measure(store, simulated())),
    );
  }

  find(id: string): ProxyMonitor {
    const known = this.#monitors.get(id);
    if (known) return known;
    if (this.#monitors.size >= LIMITS.key_store_monitors_max) {
      const present = new Set<string>(this.#listStores().map((store) => store.id));
      for (const one of this.#monitors.keys()) if (!present.has(one)) this.#monitors.delete(one);
    }
    const monitor = new ProxyMonitor(id, this.#log);
    this.#monitors.set(id, monitor);
    return monitor;
  }

  note(store: string, exchange: Exchange, isTrial: boolean): void {
    this.find(store).note(exchange, isTrial);
    const { operation, ms, failure } = exchange;
    this.#metrics.histogram('keyspan_xks_proxy_latency_seconds', { store, operation }).observe(ms);
    if (!failure) return;
    const { fault: error } = failure;
    const labels = { store, operation, error, retryable: String(RETRYABLE.has(error)) };
    this.#metrics.counter('keyspan_xks_proxy_errors_total', labels).value += 1;
  }

  getHealth(id: string): ProxyHealth | undefined {
    return this.#monitors.get(id)?.health;
  }

  handlers() {
    return {
      ProxyHealthCheck: async () => {
        await Promise.all([...this.#monitors.values()].map((one) => one.check(HEALTH_MAX_AGE_MS)));
        return {};
      },
      ProxyTrace: async ({ id, from, healthMaxAgeMs }) => {
        const monitor = this.find(id);
        if (healthMaxAgeMs !== undefined) await monitor.check(healthMaxAgeMs);
        return monitor.read(from);
      },
    } satisfies Partial<OperatorHandlers>;
  }

  #measure(
    { id: store, place, createdAt, credentialAt = createdAt }: StoredKeyStore,
    nowMs: number,
  ): MetricReading[] {
    if (place.type !== 'EXTERNAL_KEY_STORE') return [];
    const { managers, certificateExpires } = this.getHealth(store) ?? {};
    const countDays = (ms: number): number => Math.floor(ms / DAY_MS);
    const readings: (MetricReading | undefined)[] = [
      {
        name: 'keyspan_xks_credential_age_days',
        labels: { store },
        value: countDays(Math.max(0, nowMs - 1_000 * credentialAt)),
      },
      certificateExpires === undefined
        ? undefined
        : {
            name: 'keyspan_xks_certificate_days_to_expire',
            labels: { store },
            value: countDays(Date.parse(certificateExpires) - Date.now()),
          },
      ...['ACTIVE', 'DEGRADED', 'UNAVAILABLE'].map(
        (state): MetricReading | undefined =>
          managers && {
            name: 'keyspan_xks_key_managers',
            labels: { store, state },
            value: managers.filter(({ healthStatus }) => healthStatus === state).length,
          },
      ),
    ];
    return readings.filter((one) => one !== undefined);
  }
}
