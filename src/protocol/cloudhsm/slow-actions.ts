const SLOW_ACTIONS: ReadonlySet<string> = new Set([
  'CopyBackupToRegion',
  'CreateCluster',
  'CreateHsm',
  'DeleteBackup',
  'DeleteCluster',
  'DeleteHsm',
  'ModifyCluster',
]);

/** Whether a CloudHSM action may go through all keys of a cluster or of a backup. */
export const isSlowCloudHsmAction = (action: string): boolean => SLOW_ACTIONS.has(action);
