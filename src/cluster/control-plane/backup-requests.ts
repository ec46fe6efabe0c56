import type { SimulatedTime } from '../../core/clock.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { isBackupId, type BackupId, type HsmKeyId } from '../../core/ids.js';
import {
  DELETION_GRACE_MS,
  isComplete,
  shownBackupState,
  type BackupRecord,
} from '../backups/backup-record.js';
import { findGains } from '../backups/backup-gains.js';
import type { BackupDetails } from '../../protocol/keyspan/backup-actions.js';
import type { Backups } from '../backups/backups.js';
import { dueAt } from '../records/cluster-states.js';
import type { RunningCluster } from '../running-cluster.js';
import { listGivenUpCopies, type LastCopiesOptions } from './last-copies.js';
import { refused } from './refusals.js';
import { withBackup } from './source-backup.js';
import type { SlowStep } from '../../core/tasks/required-waits.js';
import { findChanges } from '../backups/backup-changes.js';

export interface BackupRequestsOptions extends SimulatedTime, LastCopiesOptions {
  readonly backups: Backups;
  /** scales the durations that AWS's steps take */
  readonly timeScale: number;
}

/** Handles backup requests from the CloudHSM API and the operator API. */
export class BackupRequests {
  readonly #options: BackupRequestsOptions;

  constructor(options: BackupRequestsOptions) {
    this.#options = options;
  }

  /** The existing backups of all accounts. */
  present(): BackupRecord[] {
    return this.#options.backups.present();
  }

  find(id: string): BackupRecord | undefined {
    return isBackupId(id) ? this.present().find((record) => record.id === id) : undefined;
  }

  /** Lists the creation of a backup or a copy, if its file is written but it is not READY yet. */
  listSlowSteps({ id, readyMs }: BackupRecord): SlowStep[] {
    const { backups, steady } = this.#options;
    if (readyMs === null || readyMs <= steady()) return [];
    const finish = async (): Promise<void> => {
      if (this.find(id)?.readyMs !== readyMs) return;
      await backups.change(id, (now) => ({ ...now, readyMs: Math.floor(steady()) }));
    };
    return [{ resource: id, dueMs: readyMs, finish }];
  }

  /** The HSM keys that a backup contains. */
  async readKeys(id: BackupId): Promise<ReadonlyMap<HsmKeyId, unknown>> {
    return await this.#options.backups.readKeys(id);
  }

  /** @returns only `keys` if the backup's cluster is gone, or of another installation */
  async compare(record: BackupRecord): Promise<Pick<BackupDetails, 'keys' | 'gains' | 'changes'>> {
    const { keys, head } = await this.#options.backups.read(record.id);
    const cluster = this.#options.clusters().find(({ id }) => id === record.cluster);
    if (!cluster) return { keys: keys.size };
    const gains = await findGains(cluster, record, keys);
    return { keys: keys.size, gains, changes: await findChanges(cluster, head.users) };
  }

  /**
   * Copies a backup to another region. The copy remains until its owner deletes it.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  copy({ id }: BackupRecord, region: string): Promise<BackupRecord> {
    const { backups, steady, timeScale } = this.#options;
    return withBackup(backups, id, async (record) => {
      this.#requireState(record, 'READY');
      if (region === record.region) throw refused(`Backup '${id}' is in ${region} already.`);
      try {
        return await backups.copy(record, region, dueAt('backup', steady(), timeScale));
      } catch (error) {
        if (!isKeyspanError(error, 'KeyspanBackupRefused')) throw error;
        throw refused(`Backup '${id}' cannot be copied: ${error.message}.`, error);
      }
    });
  }

  /**
   * Schedules a backup for deletion in seven days. Until then the deletion can be undone.
   * @throws KeyspanError CloudHsmInvalidRequestException, for example if a cluster is being
   * restored from it
   */
  delete({ id }: BackupRecord): Promise<BackupRecord> {
    return this.#change(id, async (record) => {
      this.#requireState(record, 'READY');
      const needing = this.#clusterNeeding(record);
      if (needing) {
        const because = `cluster '${needing.id}' has no HSM and will be restored from it`;
        throw refused(`Backup '${id}' cannot be deleted: ${because}.`);
      }
      if ((await listGivenUpCopies(record.cluster, this.#options)).includes(id)) {
        throw refused(
          `Backup '${id}' cannot be deleted yet: it is the newest with the material of a KMS key ` +
            'whose deletion can still be cancelled, and no active HSM has that material.',
        );
      }
      return { deleteMs: Math.floor(this.#options.steady() + DELETION_GRACE_MS) };
    });
  }

  #clusterNeeding({ id }: BackupRecord): RunningCluster | undefined {
    return this.#options.clusters().find(({ record }) => record.restoreFrom === id);
  }

  /** @throws KeyspanError CloudHsmInvalidRequestException */
  restore({ id }: BackupRecord): Promise<BackupRecord> {
    return this.#change(id, (record) => {
      this.#requireState(record, 'PENDING_DELETION');
      return { deleteMs: null };
    });
  }

  /**
   * Sets whether a backup is exempt from the retention policy.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  setNeverExpires({ id }: BackupRecord, neverExpires: boolean): Promise<BackupRecord> {
    return this.#change(id, (record) => {
      this.#requireState(record, 'READY');
      return { neverExpires };
    });
  }

  /**
   * Sets the resource policy.
   * @throws KeyspanError CloudHsmInvalidRequestException
   */
  setPolicy({ id }: BackupRecord, policy: string): Promise<BackupRecord> {
    return this.#change(id, (record) => {
      this.#requireState(record, 'READY');
      return { policy };
    });
  }

  /** @returns the record as it was before */
  removePolicy({ id }: BackupRecord): Promise<BackupRecord> {
    const { backups } = this.#options;
    return withBackup(backups, id, async (record) => {
      if (record.policy !== null) await backups.change(id, (now) => ({ ...now, policy: null }));
      return record;
    });
  }

  /** @param decide checks the backup's present record, and returns the fields to replace */
  #change(
    id: BackupId,
    decide: (record: BackupRecord) => Partial<BackupRecord> | Promise<Partial<BackupRecord>>,
  ): Promise<BackupRecord> {
    const { backups } = this.#options;
    return withBackup(backups, id, async (record) => {
      const fields = await decide(record);
      return await backups.change(id, (now) => ({ ...now, ...fields }));
    });
  }

  /**
   * Exports a backup to a file encrypted with the passphrase.
   * @throws KeyspanError
   */
  async exportTo(id: string, path: string, passphrase: string): Promise<BackupRecord> {
    const record = this.find(id);
    if (!record) throw new KeyspanError('KeyspanUsage', `there is no backup ${id}`);
    if (!isComplete(record)) {
      const state = shownBackupState(record, this.#options.steady());
      throw new KeyspanError('KeyspanUsage', `the backup ${id} is in state ${state}, not READY`);
    }
    await this.#options.backups.exportTo(record.id, path, passphrase);
    return record;
  }

  /** @throws KeyspanError KeyspanBackupRefused */
  async importFrom(
    path: string,
    passphrase: string,
    place: { readonly account: string; readonly region: string },
  ): Promise<BackupRecord> {
    return await this.#options.backups.importFrom(path, passphrase, () => place);
  }

  #requireState(record: BackupRecord, wanted: 'READY' | 'PENDING_DELETION'): void {
    const state = shownBackupState(record, this.#options.steady());
    if (state !== wanted) throw refused(`Backup '${record.id}' is in state ${state}.`);
  }
}
