import type { MetricReading } from '../../audit/metrics.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { HSM_STATES } from '../../protocol/keyspan/operator.js';

/** The metrics of the clusters, collected when they are read. */
export async function clusterMetrics(clusters: readonly ServedCluster[]): Promise<MetricReading[]> {
  const creates = clusters.reduce((sum, cluster) => sum + cluster.creates, 0);
  const depth: MetricReading = {
    name: 'keyspan_queue_depth',
    labels: { queue: 'create' },
    value: creates,
  };
  return [depth, ...(await Promise.all(clusters.map(collectReadings))).flat()];
}

async function collectReadings(cluster: ServedCluster): Promise<MetricReading[]> {
  const shown = await cluster.status();
  const readings: MetricReading[] = [];
  for (const { id, state, keys } of shown) {
    const labels = { hsm: id };
    for (const each of HSM_STATES) {
      const value = each === state ? 1 : 0;
      readings.push({ name: 'keyspan_hsm_state', labels: { hsm: id, state: each }, value });
    }
    if (keys !== null) readings.push({ name: 'keyspan_hsm_keys', labels, value: keys });
  }
  for (const { id, channel, supervisor } of cluster.members) {
    const labels = { hsm: id };
    const inflight = { queue: 'channel', hsm: id };
    readings.push(
      { name: 'keyspan_queue_depth', labels: inflight, value: channel?.inflight ?? 0 },
      { name: 'keyspan_hsm_operations_total', labels, value: supervisor.requestCount },
      { name: 'keyspan_hsm_restarts_total', labels, value: supervisor.restarts },
    );
  }
  return readings;
}
