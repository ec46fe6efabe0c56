import { isAbsolute } from 'node:path';
import type { Events } from '../audit/events.js';
import { shownBackupState, takenAt, type BackupRecord } from '../cluster/backups/backup-record.js';
import type { BackupJobs } from '../cluster/control-plane/backup-jobs.js';
import type { BackupRequests } from '../cluster/control-plane/backup-requests.js';
import type { ControlPlane } from '../cluster/control-plane/control-plane.js';
import { describeLost } from '../cluster/repair/lost-keys.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { RequiredWaits } from '../core/tasks/required-waits.js';
import type { BackupStatus, ListedBackup } from '../protocol/keyspan/backup-actions.js';
import type { OperatorHandlers } from './server.js';
import type { NameLost } from './diagnosis/key-troubles.js';

export interface BackupActionsOptions {
  readonly backups: BackupRequests;
  readonly jobs: Pick<BackupJobs, 'create' | 'purge'>;
  readonly control: Pick<ControlPlane, 'find'>;
  readonly events: Events;
  readonly waits?: RequiredWaits | undefined;
  readonly nameLost: NameLost;
  /** see `SimulatedTime` */
  readonly steady: () => number;
  /** the default account and region of an imported backup */
  readonly account: string;
  readonly region: string;
}

/** The operator's actions on backups. The daemon reads and writes the files itself. */
export function backupHandlers(options: BackupActionsOptions) {
  const { backups, jobs, control, events, steady, waits } = options;
  const toBackupStatus = (record: BackupRecord): BackupStatus => ({
    id: record.id,
    cluster: record.cluster,
    account: record.account,
    region: record.region,
    state: shownBackupState(record, steady()),
    mode: record.mode,
    created: new Date(record.createdMs).toISOString(),
    ...(record.copiedMs !== null && { copied: new Date(record.copiedMs).toISOString() }),
  });
  return {
    BackupCreate: async ({ cluster: id, skipLost = false }) => {
      const cluster = control.find(id);
      const { record: taken, omitted } = await jobs.create(cluster, { skipLost });
      await waits?.skip(backups.listSlowSteps(taken));
      const record = backups.find(taken.id) ?? taken;
      events.operatorEvent({ action: 'backup create', target: record.id });
      if (omitted.length === 0) return toBackupStatus(record);
      const listed = describeLost(
        omitted.slice(0, LIMITS.check_keys_listed_max),
        cluster.ledger.all(),
      );
      return {
        ...toBackupStatus(record),
        lost: omitted.length,
        lostKeys: options.nameLost(listed),
      };
    },
    BackupList: async () => {
      const records = backups.present().toSorted((a, b) => takenAt(a) - takenAt(b));
      const ends = new Map(jobs.purge.listEnds().map(({ record, atMs }) => [record.id, atMs]));
      return {
        backups: records.map((record) => ({
          ...toBackupStatus(record),
          ...describeEnd(record, ends.get(record.id)),
        })),
      };
    },
    BackupShow: async ({ id }) => {
      const record = backups.find(id);
      if (!record) throw new KeyspanError('KeyspanUsage', `there is no backup ${id}`);
      if (record.readyMs === null)
        throw new KeyspanError('KeyspanRefused', `${id} is still being written.`);
      return { ...toBackupStatus(record), users: record.users, ...(await backups.compare(record)) };
    },
    BackupExport: async ({ id, path, passphrase }) => {
      const record = await backups.exportTo(id, absolute(path), passphrase);
      events.operatorEvent({ action: 'backup export', target: id });
      return toBackupStatus(record);
    },
    BackupImport: async ({ path, passphrase, region = options.region }) => {
      const { account } = options;
      const record = await backups.importFrom(absolute(path), passphrase, { account, region });
      events.operatorEvent({ action: 'backup import', target: record.id });
      return toBackupStatus(record);
    },
  } satisfies Partial<OperatorHandlers>;
}

function describeEnd(
  { neverExpires, deleteMs }: BackupRecord,
  atMs: number | undefined,
): Omit<ListedBackup, keyof BackupStatus> {
  if (atMs === undefined) return { neverExpires };
  const date = new Date(atMs).toISOString();
  return deleteMs === null ? { neverExpires, expires: date } : { neverExpires, purges: date };
}

/** Rejects relative paths, because the daemon has a different working directory. */
function absolute(path: string): string {
  if (isAbsolute(path)) return path;
  throw new KeyspanError('KeyspanUsage', 'the file path must be absolute');
}
