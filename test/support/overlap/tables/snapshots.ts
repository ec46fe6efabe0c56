import { change, refusedAlone, type Table } from '../operations.js';
import { RESTORE, TAKE_BACKUP, TAKE_SNAPSHOT } from '../saved-states.js';
import {
  CREATE_KMS_KEY,
  CREATE_USER,
  DELETE_BOB,
  DELETE_KEY,
  generateKey,
  LIST_KEYS,
  RENAME_KEY,
  WRAP,
  type UserOperation,
} from '../user-operations.js';
import type { UserScene } from '../user-scene.js';

const CAROL_GENERATES: UserOperation = change('a newer user generates a key', generateKey('carol'));

const SNAPSHOTS_AND_BACKUPS: Table<UserScene> = {
  name: 'snapshots and backups',
  async prepare(scene) {
    await CREATE_USER.steps[0](scene, 0);
    await scene.logIn('carol');
  },
  operations: [
    TAKE_SNAPSHOT,
    RESTORE,
    TAKE_BACKUP,
    CAROL_GENERATES,
    CREATE_KMS_KEY,
    DELETE_KEY,
    RENAME_KEY,
    DELETE_BOB,
  ],
  regressions: [
    [CAROL_GENERATES, RESTORE, 'answer to HSM key-generate #1'],
    [TAKE_BACKUP, DELETE_BOB, 'answer to HSM user-list #1'],
  ],
};

const DELETED_KEY: Table<UserScene> = {
  name: 'a deleted key that a restore brings back',
  async prepare(scene) {
    await DELETE_KEY.steps[0](scene, 0);
  },
  operations: [RESTORE, ...[DELETE_KEY, RENAME_KEY, WRAP].map(refusedAlone), LIST_KEYS],
};

export const SNAPSHOT_TABLES = [SNAPSHOTS_AND_BACKUPS, DELETED_KEY];
