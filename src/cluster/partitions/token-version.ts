import { createHash } from 'node:crypto';
import type { ServedCluster } from '../served-cluster.js';
import { parsePurpose } from './catalog.js';
import { findTokenCluster } from './token-cluster.js';

/** Changes with any of a token's objects, because each version has a ledger entry of its own. */
export function readTokenVersion(clusters: readonly ServedCluster[], serial: string): string {
  const digest = createHash('sha256');
  for (const [id, entry] of findTokenCluster(clusters)?.ledger.all() ?? []) {
    const file = entry.state === 'live' ? parsePurpose(entry.purpose) : undefined;
    if (file?.serial === serial && !file.info) digest.update(id);
  }
  return digest.digest('hex');
}
