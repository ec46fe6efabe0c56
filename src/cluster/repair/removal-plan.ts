import type { BackupId } from '../../core/ids.js';
import { isActivated } from '../records/cluster-states.js';
import type { ClusterRecord, HsmRecord } from '../records/cluster.js';

/** What preserves a cluster's keys when one of its HSMs is removed. */
export type RemovalPlan =
  /** nothing, because the cluster has not been activated */
  | { readonly keysKeptBy: 'nothing' }
  | { readonly keysKeptBy: 'other-hsms' }
  /** the backup that the HSM was going to be restored from */
  | { readonly keysKeptBy: 'source-backup'; readonly backup: BackupId }
  /** a backup that has every live key as it is now */
  | { readonly keysKeptBy: 'complete-backup' };

interface RemovalEvidence {
  readonly cluster: ClusterRecord;
  readonly leaving: HsmRecord;
  /** includes the HSM that is leaving */
  readonly hsmCount: number;
}

export function planRemoval({ cluster, leaving, hsmCount }: RemovalEvidence): RemovalPlan {
  if (!isActivated(cluster)) return { keysKeptBy: 'nothing' };
  if (hsmCount > 1) return { keysKeptBy: 'other-hsms' };
  const backup = cluster.restoreFrom;
  // an HSM that never joined has no keys that the backup lacks
  if (backup && !leaving.joined) return { keysKeptBy: 'source-backup', backup };
  return { keysKeptBy: 'complete-backup' };
}
