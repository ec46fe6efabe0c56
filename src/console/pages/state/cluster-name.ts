import { printableName } from '../../../core/text/printable-text.js';
import { clusters, type Cluster } from './live.js';

/** Says what a cluster is for. */
function describePurpose({ isOwn, isForKms, region, keyStore }: Cluster): string {
  if (isOwn) return 'Default cluster';
  if (isForKms) return `KMS keys of ${region}`;
  if (keyStore !== undefined) return `Key store ${printableName(keyStore)}`;
  return 'Your own cluster';
}

/** A cluster that has been deleted has only its id. */
export function nameCluster(id: string): string {
  const cluster = clusters.value.find((one) => one.id === id);
  return cluster ? `${describePurpose(cluster)} (${id})` : id;
}
