// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { change } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import {
  CREATE_KMS_KEY,
  CREATE_USER,
  DELETE_KEY,
  type UserOperation,
} from '../support/overlap/user-operations.js';
import { UserScene } from '../support/overlap/user-scene.js';

let scene: UserScene;
beforeAll(async () => {
  scene = await UserScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

const ADD: UserOperation = change('add an HSM', ({ endpoints }) => endpoints.operate('HsmAdd'));
const REMOVE: UserOperation = change('remove the second HSM', ({ endpoints, hsms }) =>
  endpoints.operate('HsmRemove', { id: hsms[1] }),
);

testPairs(() => scene, {
  name: 'members',
  operations: [ADD, REMOVE],
  against: [CREATE_KMS_KEY, DELETE_KEY, CREATE_USER],
  regressions: [[REMOVE, CREATE_KMS_KEY, 'call of HSM token-check #1']],
});
