import { change, type Table } from '../operations.js';
import { CREATE_KMS_KEY, CREATE_USER, DELETE_KEY, type UserOperation } from '../user-operations.js';
import type { UserScene } from '../user-scene.js';

const ADD: UserOperation = change('add an HSM', ({ endpoints }) => endpoints.operate('HsmAdd'), {
  actions: ['operator:HsmAdd'],
});
const REMOVE: UserOperation = change(
  'remove the second HSM',
  ({ endpoints, hsms }) => endpoints.operate('HsmRemove', { id: hsms[1] }),
  { actions: ['operator:HsmRemove'] },
);

const MEMBERS: Table<UserScene> = {
  name: 'members',
  operations: [ADD, REMOVE],
  against: [CREATE_KMS_KEY, DELETE_KEY, CREATE_USER],
  regressions: [[REMOVE, CREATE_KMS_KEY, 'call of HSM token-check #1']],
};

export const MEMBER_TABLES = [MEMBERS];
