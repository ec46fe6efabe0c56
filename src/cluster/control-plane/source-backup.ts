import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { BackupId } from '../../core/ids.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { Backups } from '../backups/backups.js';
import type { OpenedBackup } from '../backups/restoring.js';
import { refused } from './refusals.js';

/**
 * Runs `work` with a backup's present record, while no request or purge changes that backup.
 * @throws KeyspanError CloudHsmResourceNotFoundException if it has been removed meanwhile
 */
export function withBackup<T>(
  backups: Backups,
  id: BackupId,
  work: (record: BackupRecord) => Promise<T>,
): Promise<T> {
  return backups.turns.run(id, async () => {
    const record = backups.present().find((backup) => backup.id === id);
    if (record) return await work(record);
    const message = `Backup '${id}' does not exist, or you may not use it.`;
    throw new KeyspanError('CloudHsmResourceNotFoundException', message);
  });
}

/** @throws KeyspanError CloudHsmInvalidRequestException if the backup is unusable */
export async function readSourceBackup(backups: Backups, id: BackupId): Promise<OpenedBackup> {
  try {
    return await backups.read(id);
  } catch (error) {
    if (!isKeyspanError(error, 'KeyspanBackupRefused')) throw error;
    throw refused(`Backup '${id}' cannot be restored: ${error.message}.`, error);
  }
}
