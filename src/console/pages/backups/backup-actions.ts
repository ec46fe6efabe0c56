import type { BackupStatus } from '../../../protocol/keyspan/backup-actions.js';
import { createHsm, requestCluster, waitForState } from '../../../protocol/setup/cluster-steps.js';
import { defineAction, type Action } from '../state/actions.js';
import { callCloudHsm, cloudHsmCommand, stepsAt } from '../state/cloudhsm.js';
import { rewordError } from '../../../core/errors.js';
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

/** @returns an action whose result is the new cluster's id */
export const createFromBackup = (backup: BackupStatus, hsms: number): Action<string> => ({
  command: sh`keyspan cluster create --from-backup ${backup.id} --hsms ${hsms}`,
  run: async () => {
    const steps = stepsAt(backup);
    const { id, zones } = await requestCluster(steps, { backup });
    try {
      await waitForState(steps, id, 'ACTIVE');
      for (let at = 0; at < hsms; at += 1) await createHsm(steps, id, zones[at % zones.length]);
    } catch (error) {
      throw rewordError(error, (message) => `${id} was created, but then: ${message}`);
    }
    return id;
  },
});
