import type { BackupStatus } from '../../../protocol/keyspan/backup-actions.js';
import { defineAction, type Action } from '../state/actions.js';
import { callCloudHsm, cloudHsmCommand } from '../state/cloudhsm.js';
import { sh } from '../../../core/text/shell-words.js';

export const createBackup = (cluster: string): Action =>
  defineAction(sh`keyspan backup create --cluster ${cluster}`, 'BackupCreate', { cluster });

function changeBackup(backup: BackupStatus, verb: 'Delete' | 'Restore'): Action {
  const words = sh`${verb.toLowerCase()}-backup --backup-id ${backup.id}`;
  const params = { BackupId: backup.id };
  return callCloudHsm(backup, cloudHsmCommand(backup, words), `${verb}Backup`, params);
}

export const deleteBackup = (backup: BackupStatus): Action => changeBackup(backup, 'Delete');

/** AWS's RestoreBackup only undoes a deletion. */
export const undeleteBackup = (backup: BackupStatus): Action => changeBackup(backup, 'Restore');

export function setNeverExpires(backup: BackupStatus, NeverExpires: boolean): Action {
  const option = NeverExpires ? '--never-expires' : '--no-never-expires';
  const words = sh`modify-backup-attributes --backup-id ${backup.id} ${option}`;
  const params = { BackupId: backup.id, NeverExpires };
  return callCloudHsm(backup, cloudHsmCommand(backup, words), 'ModifyBackupAttributes', params);
}

export const createFromBackup = ({ id }: BackupStatus, hsms: number) =>
  defineAction(sh`keyspan cluster create --from-backup ${id} --hsms ${hsms}`, 'ClusterRestore', {
    backup: id,
    hsms,
  });
