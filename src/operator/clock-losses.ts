import { hash } from 'node:crypto';
import type { Kms } from '../aws/kms/kms.js';
import type { BackupRecord } from '../cluster/backups/backup-record.js';
import type { BackupJobs } from '../cluster/control-plane/backup-jobs.js';
import type { BackupRequests } from '../cluster/control-plane/backup-requests.js';
import { listLosses, type ClockEffects, type NamedBackup } from '../protocol/clock-status.js';

interface LossParts {
  readonly kms: Kms;
  readonly backups: BackupRequests;
  readonly jobs: BackupJobs;
  readonly simulated: () => number;
}

/**
 * Notes what a move of the clock could destroy, while its names can still be looked up.
 * @returns a function to call after the move, which lists what is gone or due to go. Given a
 * distance, it lists what would go if the clock were advanced by that much
 */
export function watchLosses(parts: LossParts): (aheadMs?: number) => Promise<ClockEffects> {
  const { inventory } = parts.kms;
  const startMs = parts.simulated();
  const earlierBackups = parts.backups.present();
  const ending = inventory.listEnding().map(({ key: { arn }, goneAtMs, expiryMs }) => ({
    name: { arn, aliases: inventory.listAliases(arn) },
    goneAtMs,
    expiryMs,
  }));
  return async (aheadMs = 0) => {
    const nowMs = parts.simulated() + aheadMs;
    const isPassed = (atMs: number): boolean => startMs < atMs && atMs <= nowMs;
    const deleted = ending.filter(({ goneAtMs }) => isPassed(goneAtMs));
    const expired = ending.filter((key) => isPassed(key.expiryMs) && !isPassed(key.goneAtMs));
    const backups = await parts.jobs.purge.selectExpiring(earlierBackups, aheadMs);
    const overdueBackups = parts.jobs.purge
      .listEventualEnds(earlierBackups)
      .filter(({ record, atMs }) => isPassed(atMs) && !backups.some(({ id }) => id === record.id))
      .map(({ record }) => nameBackup(record));
    const due = {
      keys: deleted.map(({ name }) => name),
      materials: expired.map(({ name }) => name),
    };
    const { isHeld } = parts.kms.jobs;
    const destroyed = {
      ...(isHeld ? { keys: [], materials: [] } : due),
      backups: backups.map(({ id }) => id),
      backupDetails: backups.map(nameBackup),
    };
    return {
      ...(hasAny(destroyed) && { destroyed }),
      ...(isHeld && hasAny(due) && { postponed: due }),
      ...(overdueBackups.length > 0 && { overdueBackups }),
    };
  };
}

export const digestLosses = (effects: ClockEffects): string =>
  hash('sha256', listLosses(effects).sort().join('\n'));

const nameBackup = ({ id, cluster, createdMs }: BackupRecord): NamedBackup => ({
  id,
  cluster,
  created: new Date(createdMs).toISOString(),
});

const hasAny = (lists: Readonly<Record<string, readonly unknown[]>>): boolean =>
  Object.values(lists).some((list) => list.length > 0);
