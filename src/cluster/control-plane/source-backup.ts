import { isKeyspanError } from '../../core/errors.js';
import type { BackupId } from '../../core/ids.js';
import type { Backups } from '../backups/backups.js';
import type { OpenedBackup } from '../backups/restoring.js';
import { refused } from './refusals.js';

/** @throws KeyspanError CloudHsmInvalidRequestException if the backup is unusable */
export async function readSourceBackup(backups: Backups, id: BackupId): Promise<OpenedBackup> {
  try {
    return await backups.read(id);
  } catch (error) {
    if (!isKeyspanError(error, 'KeyspanBackupRefused')) throw error;
    throw refused(`Backup '${id}' cannot be restored: ${error.message}.`, error);
  }
}
