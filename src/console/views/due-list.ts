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
  const dueKeys = kms.jobs.listDueKeys(LIMITS.console_due_max);
  const rotations = dueKeys.flatMap((due) => describeRotation(kms, due));
  const dated = [...nextBackups, ...steps].map((one) => ({ ...one, atMs: one.atMs - rewound() }));
  const backupEnds = hsms.jobs.purge.listEnds().map(describeEnd);
  const all = [...rotations, ...listKeyEnds(kms), ...dated, ...backupEnds];
  const earliest = all.sort((a, b) => a.atMs - b.atMs).slice(0, LIMITS.console_due_max);
  return earliest.map((item) => ({ ...item, name: kms.inventory.listAliases(item.resource)[0] }));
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

/** The jobs' index has only the first date of each key, so these come from the keys themselves. */
const listKeyEnds = ({ inventory }: Kms): DueItem[] =>
  inventory.listEnding().flatMap(({ key: { arn: resource }, goneAtMs, expiryMs }) => {
    const expiry: DueItem = { atMs: expiryMs, kind: 'expiry', resource };
    const deletion: DueItem = { atMs: goneAtMs, kind: 'deletion', resource };
    return [...(expiryMs < goneAtMs ? [expiry] : []), ...(goneAtMs < Infinity ? [deletion] : [])];
  });

function describeRotation({ inventory }: Kms, due: DueKey): DueItem[] {
  // a key that is past its deletion date cannot be found any more
  const key = tryOr(() => inventory.find(due.id, due, due), undefined);
  if (!key?.rotation || key.state === 'PendingDeletion') return [];
  return [{ atMs: due.atMs, kind: 'rotation', resource: key.arn }];
}
