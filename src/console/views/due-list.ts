import {
  BACKUP_INTERVAL_MS,
  findLatestTakenHere,
  takenAt,
  type BackupEnd,
} from '../../cluster/backups/backup-record.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { DueKey } from '../../aws/kms/records/due-keys.js';
import { simulatedMs } from '../../aws/kms/records/records.js';
import type { DueItem } from '../../protocol/console/api.js';
import type { ViewParts } from './console-parts.js';

/** Lists what the simulated clock will bring about next, earliest first. */
export function listDue({ kms, hsms, steady, rewound }: ViewParts): DueItem[] {
  const clusters = hsms.control.present();
  const backups = hsms.backups.present();
  const nextBackups = clusters.flatMap(({ id, members }): DueItem[] => {
    const latest = findLatestTakenHere(id, backups);
    if (!latest || members.length === 0) return [];
    return [{ atMs: takenAt(latest) + BACKUP_INTERVAL_MS, kind: 'backup', resource: id }];
  });
  const steps = clusters.flatMap(listSteps).filter(({ atMs }) => atMs > steady());
  const keys = kms.jobs.listDueKeys(LIMITS.console_due_max).flatMap((due) => describeDue(kms, due));
  const dated = [...nextBackups, ...steps].map((one) => ({ ...one, atMs: one.atMs - rewound() }));
  const backupEnds = hsms.jobs.purge.listEnds().map(describeEnd);
  const all = [...keys, ...listWaitingPrimaries(kms), ...dated, ...backupEnds];
  return all.sort((a, b) => a.atMs - b.atMs).slice(0, LIMITS.console_due_max);
}

const describeEnd = ({ record, atMs }: BackupEnd): DueItem => ({
  atMs,
  kind: record.deleteMs === null ? 'backup-expiry' : 'backup-purge',
  resource: record.id,
});

/** The steps that take time under `--time-scale`. */
const listSteps = ({ id, record, members }: RunningCluster): DueItem[] => [
  { atMs: record.dueMs ?? 0, kind: 'cluster-step', resource: id },
  ...members.map(({ record: hsm }): DueItem => {
    return { atMs: hsm.leaveMs ?? hsm.readyMs ?? 0, kind: 'hsm-step', resource: hsm.id };
  }),
];

/** The jobs learn the date of such a key only when its last replica is gone. */
const listWaitingPrimaries = ({ inventory }: Kms): DueItem[] =>
  inventory
    .listEnding()
    .filter(({ key, goneAtMs }) => key.state === 'PendingReplicaDeletion' && goneAtMs < Infinity)
    .map(({ key: { arn }, goneAtMs }) => {
      const [name] = inventory.listAliases(arn);
      return { atMs: goneAtMs, kind: 'deletion', resource: arn, name };
    });

function describeDue({ inventory }: Kms, due: DueKey): DueItem[] {
  // a key that is past its deletion date cannot be found any more
  const key = tryOr(() => inventory.find(due.id, due, due), undefined);
  if (!key) return [];
  const isExpiry = simulatedMs(key.imported?.nextExpiry ?? 0) === due.atMs;
  const scheduled = key.state === 'PendingDeletion' ? 'deletion' : 'rotation';
  const [name] = inventory.listAliases(key.arn);
  return [{ atMs: due.atMs, kind: isExpiry ? 'expiry' : scheduled, resource: key.arn, name }];
}
