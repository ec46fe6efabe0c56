// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { change, refusedAlone } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import { RESTORE, TAKE_BACKUP, TAKE_SNAPSHOT } from '../support/overlap/saved-states.js';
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
} from '../support/overlap/user-operations.js';
import { UserScene } from '../support/overlap/user-scene.js';

let scene: UserScene;
beforeAll(async () => {
  scene = await UserScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

const CAROL_GENERATES: UserOperation = change('a newer user generates a key', generateKey('carol'));

testPairs(() => scene, {
  name: 'snapshots and backups',
  async prepare() {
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
});

testPairs(() => scene, {
  name: 'a deleted key that a restore brings back',
  async prepare() {
    await DELETE_KEY.steps[0](scene, 0);
  },
  operations: [RESTORE, ...[DELETE_KEY, RENAME_KEY, WRAP].map(refusedAlone), LIST_KEYS],
});
