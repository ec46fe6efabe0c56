import type { BackupId, ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import {
  excess,
  expired,
  isBeingRemoved,
  listEnds,
  listPossiblyLatest,
  type BackupEnd,
  type BackupRecord,
} from '../backups/backup-record.js';
import type { Member } from '../records/member.js';
import type { RunningCluster } from '../running-cluster.js';
import { listGivenUpCopies, listLastCopies } from './last-copies.js';
import type { BackupRequestsOptions } from './backup-requests.js';
import { findObstacle, listRestoreSources } from '../backups/backup-rules.js';

interface BackupPurgeOptions extends BackupRequestsOptions {
  readonly log: Logger;
}

const isDeleted = ({ deleteMs }: BackupRecord): boolean => deleteMs !== null;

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
    const listOwn = (): BackupRecord[] =>
      backups.present().filter((record) => record.cluster === cluster);
    if (listOwn().length <= maxKept) return;
    const lastCopies = await listLastCopies(cluster, this.#options);
    const select = (): BackupRecord[] => {
      const own = listOwn();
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

  /** Searches only the clusters of these backups, because reading a backup is slow. */
  async #listLastCopies(
    candidates: readonly BackupRecord[],
    list = listLastCopies,
  ): Promise<BackupId[]> {
    const lastCopies: BackupId[] = [];
    for (const id of new Set(candidates.map(({ cluster }) => cluster))) {
      lastCopies.push(...(await list(id, this.#options)));
    }
    return lastCopies;
  }

  /** Selects the deleted backups that DeleteBackup would refuse to delete now. */
  async #selectNeededAgain(candidates: readonly BackupRecord[]): Promise<BackupId[]> {
    const deleted = candidates.filter(isDeleted);
    const needed = await this.#listLastCopies(deleted, listGivenUpCopies);
    return deleted.map(({ id }) => id).filter((id) => needed.includes(id));
  }

  /**
   * Undoes the deletion of each backup that has since become the last copy of material that is
   * given up. It may be DELETED by now, because the clock can jump past its grace period.
   */
  async restoreNeeded(): Promise<void> {
    const { backups, clusters, log } = this.#options;
    if (clusters().some(({ isStoreBehind }) => isStoreBehind)) return;
    for (const id of await this.#selectNeededAgain(backups.all())) {
      await backups.turns.run(id, async () => {
        const record = backups.all().find((candidate) => candidate.id === id);
        if (!record || !isDeleted(record) || isBeingRemoved(record)) return;
        await backups.change(id, (now) => ({ ...now, deleteMs: null }));
        log.warn({ backup: id }, 'a deleted backup was restored, because only it has a KMS key');
      });
    }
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
    const records = overdue.map(({ record }) => record);
    const undeleted = records.filter((record) => !isDeleted(record));
    const lastCopies = await this.#listLastCopies(undeleted);
    const needed = new Set([
      ...this.#listSources(aheadMs),
      ...undeleted.map(({ id }) => id).filter((id) => lastCopies.includes(id)),
      ...(await this.#selectNeededAgain(records)),
    ]);
    return records.filter(({ id }) => !needed.has(id));
  }

  async removeExpired(): Promise<void> {
    if (this.#mayStoreBeOld()) return;
    const { backups, simulated, rewound, log } = this.#options;
    const listExpired = (): BackupRecord[] =>
      expired(backups.all(), simulated(), this.#getRetentionDays, rewound());
    const candidates = listExpired();
    await this.restoreNeeded();
    const lastCopies = await this.#listLastCopies(candidates);
    const select = (among = listExpired()): BackupRecord[] => {
      const needed = new Set([...this.#listSources(), ...lastCopies]);
      return among.filter(({ id }) => !needed.has(id));
    };
    for (const { id } of select(candidates)) {
      try {
        await this.#removeIfSelected(id, select);
      } catch (error) {
        log.warn({ err: error, backup: id }, 'a backup could not be removed');
      }
    }
  }
}
