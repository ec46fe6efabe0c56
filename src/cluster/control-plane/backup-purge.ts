import type { BackupId, ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import {
  excess,
  expired,
  listEnds,
  listPossiblyLatest,
  type BackupEnd,
  type BackupRecord,
} from '../backups/backup-record.js';
import { isInService } from '../keys/key-diagnosis.js';
import type { Member } from '../records/member.js';
import type { RunningCluster } from '../running-cluster.js';
import { askForLost, isBackupOf } from './backup-questions.js';
import type { BackupRequestsOptions } from './backup-requests.js';
import { findObstacle, listRestoreSources } from '../backups/backup-rules.js';

interface BackupPurgeOptions extends BackupRequestsOptions {
  readonly log: Logger;
}

const isStarting = ({ record, channel, supervisor }: Member): boolean =>
  record.joined && !channel && supervisor.isExpected;

/** Removes the backups that have expired or exceed a cluster's limit, unless they are needed. */
export class BackupPurge {
  readonly #options: BackupPurgeOptions;

  constructor(options: BackupPurgeOptions) {
    this.#options = options;
  }

  readonly #getRetentionDays = (cluster: ClusterId): number | undefined =>
    this.#options.clusters().find(({ id }) => id === cluster)?.record.retentionDays;

  /** Removes the oldest backups so that a new one fits within the limit. */
  async freeCapacity(cluster: ClusterId): Promise<void> {
    if (this.#mayStoreBeOld()) return;
    const { backups } = this.#options;
    const maxKept = LIMITS.backups_per_cluster_max - 1;
    const lastCopies = await this.#listAllLastCopies();
    const select = (): BackupRecord[] => {
      const own = backups.present().filter((record) => record.cluster === cluster);
      const needed = [...this.#listSources(), ...lastCopies, ...listPossiblyLatest(cluster, own)];
      return excess(own, maxKept, new Set(needed));
    };
    for (const { id } of select()) await this.#removeIfSelected(id, select);
  }

  /** Selects again during the backup's turn, because a request may have kept it meanwhile. */
  #removeIfSelected(id: BackupId, select: () => readonly BackupRecord[]): Promise<void> {
    const { backups } = this.#options;
    return backups.turns.run(id, async () => {
      if (select().some((record) => record.id === id)) await backups.remove(id);
    });
  }

  /**
   * No backup may expire if the store is an old copy, because it may lack a later order to keep
   * that backup. While an HSM is starting, its token could still show that the store is old.
   */
  #mayStoreBeOld(): boolean {
    const clusters = this.#options.clusters();
    return clusters.some(({ isStoreBehind, members }) => isStoreBehind || members.some(isStarting));
  }

  /** The backups that clusters are being restored from or may roll back to. */
  #listSources(aheadMs = 0): BackupId[] {
    const { clusters, steady } = this.#options;
    return clusters().flatMap(({ record }) => listRestoreSources(record, steady() + aheadMs));
  }

  /** The backups that may hold a key that KMS's own clusters have lost. */
  async #listAllLastCopies(): Promise<BackupId[]> {
    const lastCopies: BackupId[] = [];
    for (const cluster of this.#options.clusters().filter(({ holdsKmsKeys }) => holdsKmsKeys)) {
      lastCopies.push(...(await this.#listLastCopies(cluster)));
    }
    return lastCopies;
  }

  async #listLastCopies(cluster: RunningCluster): Promise<BackupId[]> {
    const { search } = this.#options;
    // without an HSM in service, any key may be lost
    if (!cluster.members.some(isInService)) {
      return search.list(isBackupOf(cluster)).map(({ id }) => id);
    }
    const { holders, unreadable } = await search.search(askForLost(cluster));
    return [...holders.map(({ id }) => id), ...unreadable];
  }

  /**
   * Lists when backups will be removed, unless a restore or a lost key needs them then. A cluster's
   * latest backup has an end only if a newer one can be taken first. A backup that is still being
   * written counts as complete.
   */
  listEnds(candidates: readonly BackupRecord[] = this.#options.backups.present()): BackupEnd[] {
    const renewed = this.#options.clusters().filter((cluster) => !findObstacle(cluster));
    return this.#listEndsIf(candidates, renewed);
  }

  /** Like `listEnds`, but for the time when every cluster can be backed up again. */
  listEventualEnds(candidates: readonly BackupRecord[]): BackupEnd[] {
    return this.#listEndsIf(candidates, this.#options.clusters());
  }

  /** @param renewed the clusters that take a newer backup */
  #listEndsIf(
    candidates: readonly BackupRecord[],
    renewed: readonly RunningCluster[],
  ): BackupEnd[] {
    const { rewound } = this.#options;
    const records = candidates.map((one) => ({ ...one, readyMs: one.readyMs ?? one.createdMs }));
    const isRenewed = (id: ClusterId): boolean => renewed.some((cluster) => cluster.id === id);
    const owners = [...new Set(records.map(({ cluster }) => cluster))];
    const last = owners.flatMap((id) => (isRenewed(id) ? [] : listPossiblyLatest(id, records)));
    const ends = listEnds(records, this.#getRetentionDays, rewound());
    return ends.filter(({ record }) => !last.includes(record.id));
  }

  /**
   * Selects the backups that the next pass will remove.
   * @param aheadMs to ask about a pass after the clock has been advanced by this much
   */
  async selectExpiring(candidates: readonly BackupRecord[], aheadMs = 0): Promise<BackupRecord[]> {
    const { clusters, simulated } = this.#options;
    if (clusters().some(({ isStoreBehind }) => isStoreBehind)) return [];
    const overdue = this.listEnds(candidates).filter(({ atMs }) => atMs <= simulated() + aheadMs);
    if (overdue.length === 0) return [];
    const needed = new Set([...this.#listSources(aheadMs), ...(await this.#listAllLastCopies())]);
    return overdue.map(({ record }) => record).filter(({ id }) => !needed.has(id));
  }

  async removeExpired(): Promise<void> {
    if (this.#mayStoreBeOld()) return;
    const { backups, simulated, rewound, log } = this.#options;
    const lastCopies = await this.#listAllLastCopies();
    const select = (): BackupRecord[] => {
      const needed = new Set([...this.#listSources(), ...lastCopies]);
      const overdue = expired(backups.all(), simulated(), this.#getRetentionDays, rewound());
      return overdue.filter(({ id }) => !needed.has(id));
    };
    for (const { id } of select()) {
      try {
        await this.#removeIfSelected(id, select);
      } catch (error) {
        log.warn({ err: error, backup: id }, 'a backup could not be removed');
      }
    }
  }
}
