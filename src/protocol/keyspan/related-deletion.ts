import type { KeyDetails } from './key-actions.js';

/** What the deletion of a multi-Region key waits for, or starts. Empty for other keys. */
export function describeRelatedDeletion(key: KeyDetails): string {
  const { replicaRegions = [], waitingPrimary } = key;
  if (replicaRegions.length > 0) {
    const regions = replicaRegions.join(', ');
    return `Its waiting period begins once its replicas in ${regions} are deleted.`;
  }
  if (waitingPrimary === undefined) return '';
  return `Once no replica is left, the waiting period of its primary key ${waitingPrimary} begins.`;
}
