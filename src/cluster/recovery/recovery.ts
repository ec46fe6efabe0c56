import type { Home } from '../../core/home-paths.js';
import type { Store } from '../../store/store.js';
import type { BackupSearch } from '../backups/backup-search.js';
import type { Backups } from '../backups/backups.js';
import type { Clusters } from '../clusters.js';
import type { BackupJobs } from '../control-plane/backup-jobs.js';
import type { Secrets } from '../records/secrets.js';
import { HsmRecovery } from './hsm-recovery.js';
import { KeyRecovery } from './key-recovery.js';
import { LossSearch } from './loss-search.js';
import { OldTokens } from './old-tokens.js';
import { OwnBackups } from './own-backups.js';
import { TokenTrials } from './token-trials.js';

/** The parts of a recovery (DESIGN.md). */
export interface Recovery {
  readonly hsms: HsmRecovery;
  readonly keys: KeyRecovery;
  readonly losses: LossSearch;
  readonly ownBackups: OwnBackups;
}

interface RecoveryOptions {
  readonly home: Home;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly clusters: Clusters;
  readonly backups: Backups;
  readonly search: BackupSearch;
  readonly jobs: BackupJobs;
}

export function createRecovery(options: RecoveryOptions): Recovery {
  const { home, store, secrets, clusters, backups, search, jobs } = options;
  const trials = new TokenTrials({ home, secrets });
  const oldTokens = new OldTokens({ home, store, clusters, trials });
  const ownBackups = new OwnBackups({ backups, search, store, secrets, clusters });
  return {
    hsms: new HsmRecovery({ home, ownBackups, oldTokens, trials, jobs }),
    keys: new KeyRecovery({ ownBackups, oldTokens, search, store }),
    losses: new LossSearch(search, oldTokens),
    ownBackups,
  };
}
