import type { SimulatedTime } from '../../core/clock.js';
import type { ClusterId } from '../../core/ids.js';
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';
import type { BackupJobs } from './backup-jobs.js';
import type { Backups } from '../backups/backups.js';
import type { Clusters } from '../clusters.js';
import type { RunningCluster } from '../running-cluster.js';
import type { Secrets } from '../records/secrets.js';
import type { AccountRegion } from '../records/subnets.js';
import type { Placement } from './placement.js';

/** An account's limits in one region (CloudHSM User Guide, quotas). */
export interface Quotas {
  readonly clusters: number;
  readonly hsms: number;
}

export interface ControlPlaneOptions extends Pick<SimulatedTime, 'simulated' | 'steady'> {
  readonly clusters: Clusters;
  readonly placement: () => Promise<Placement>;
  readonly backups: Backups;
  readonly jobs: Pick<BackupJobs, 'request' | 'create' | 'takeComplete'>;
  readonly store: Store;
  readonly secrets: Secrets;
  /** scales the durations of AWS's steps: 0 is instant, 1 is as long as on AWS */
  readonly timeScale: number;
  readonly quotas: Quotas;
  /** whether new hsm1.medium clusters are allowed, which they are not on AWS */
  readonly allowsHsm1: boolean;
  /** a cluster may have subnets in these zones, but no HSMs */
  readonly zonesWithoutCloudHsm?: readonly string[];
  /** called when a cluster receives its certificate */
  readonly claimed: (cluster: ClusterId) => void;
  /** called before CreateHsm reveals the new HSM's address */
  readonly hsmAdded: () => void;
  readonly log: Logger;
}

/** What the control plane lends to the functions that create clusters and HSMs. */
export interface CreationContext extends ControlPlaneOptions {
  /** lists the clusters that have not been deleted */
  readonly listPresent: () => RunningCluster[];
}

/** Lists the clusters that count towards an account's quotas. */
export function listCounted(
  { account, region }: AccountRegion,
  { listPresent }: CreationContext,
): RunningCluster[] {
  return listPresent().filter(
    ({ record }) =>
      record.origin === 'caller' && record.account === account && record.region === region,
  );
}
