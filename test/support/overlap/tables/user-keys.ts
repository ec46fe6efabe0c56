import { change, type Table } from '../operations.js';
import {
  ALICE_GENERATES,
  BOB,
  changeKey,
  DELETE_KEY,
  LIST_KEYS,
  RENAME_KEY,
  WRAP,
  type UserOperation,
} from '../user-operations.js';
import { AES, PASSWORD, WRAPPING, type UserScene } from '../user-scene.js';

const ONE_KEY: Table<UserScene> = {
  name: 'one key',
  operations: [
    DELETE_KEY,
    RENAME_KEY,
    changeKey('forbid encryption', 'KeySetAttribute', { name: 'encrypt', value: false }),
    changeKey('share the key', 'KeyShare', { username: 'dave' }),
    changeKey('unshare the key', 'KeyUnshare', { username: 'bob' }),
    WRAP,
    LIST_KEYS,
  ],
};

const WRAPPING_KEY: Table<UserScene> = {
  name: 'a wrapping key',
  operations: [
    change(
      'unwrap a key',
      (scene) =>
        scene.call('alice', 'KeyUnwrap', {
          ...WRAPPING,
          wrapping: scene.keys.wrapping,
          data: scene.wrapped,
          kind: 'aes',
          key: { label: 'new' },
        }),
      { actions: ['websocket:KeyUnwrap'] },
    ),
    change('delete the wrapping key', (scene) =>
      scene.call('alice', 'KeyDelete', { key: scene.keys.wrapping }),
    ),
    ALICE_GENERATES,
    LIST_KEYS,
  ],
  regressions: [[ALICE_GENERATES, LIST_KEYS, 'call of HSM insert #2']],
};

/** A request about the session key that the table has prepared. */
const onSessionKey = (name: string, action: string, params: object = {}): UserOperation =>
  change(name, (scene) => scene.call('alice', action, { key: scene.sessionKey, ...params }));

const KEEP = onSessionKey('make it permanent', 'KeySetAttribute', { name: 'token', value: true });
const DROP = onSessionKey('delete it', 'KeyDelete');
const RELABEL = onSessionKey('rename it', 'KeySetAttribute', { name: 'label', value: 'renamed' });

const SESSION_KEY: Table<UserScene> = {
  name: 'a session key',
  async prepare(scene) {
    const request = { spec: AES, key: { label: 'fleeting' }, sessionKey: true };
    scene.sessionKey = (await scene.call('alice', 'KeyGenerate', request)).key['key-reference'];
  },
  operations: [KEEP, DROP, RELABEL],
  regressions: [
    [KEEP, DROP, 'answer to HSM key-keep #1'],
    [KEEP, RELABEL, 'answer to HSM key-keep #1'],
  ],
};

const SIGN: UserOperation = change('sign', (scene, place) =>
  scene.call('alice', 'KeySign', {
    key: scene.keys.guarded,
    mechanism: { name: 'ecdsa', hash: 'sha256' },
    data: Buffer.from(`message ${place}`).toString('base64'),
    approval: scene.approvals.get('key-usage'),
  }),
);

const manageKey = (scene: UserScene, action: string, params: object): Promise<unknown> =>
  scene.call('alice', action, {
    key: scene.keys.guarded,
    approval: scene.approvals.get('key-management'),
    ...params,
  });

const APPROVALS_FOR_A_KEY: Table<UserScene> = {
  name: 'approvals for a key',
  async prepare(scene) {
    await scene.approve('alice', 'key-usage');
    await scene.approve('alice', 'key-management');
  },
  operations: [
    SIGN,
    change('rename', (scene, place) =>
      manageKey(scene, 'KeySetAttribute', { name: 'label', value: `name-${place}` }),
    ),
    change('share', (scene) => manageKey(scene, 'KeyShare', { username: 'bob' })),
    change('delete the tokens', (scene) => scene.call('alice', 'QuorumDelete', { scope: 'user' }), {
      actions: ['websocket:QuorumDelete'],
    }),
  ],
  regressions: [[SIGN, SIGN, 'answer to HSM sign #1']],
};

const manageUser = (scene: UserScene, action: string, params: object): Promise<unknown> =>
  scene.call('admin', action, { ...BOB, approval: scene.approvals.get('user'), ...params });

const APPROVALS_FOR_USERS: Table<UserScene> = {
  name: 'approvals for users',
  async prepare(scene) {
    await scene.call('admin', 'QuorumSetValue', { service: 'quorum', value: 2 });
    await scene.approve('admin', 'quorum');
    const approval = scene.approvals.get('quorum');
    await scene.call('admin', 'QuorumSetValue', { service: 'user', value: 2, approval });
    await scene.approve('admin', 'user');
  },
  operations: [
    change('create a user', (scene, place) =>
      manageUser(scene, 'UserCreate', { username: `user${place}`, password: PASSWORD }),
    ),
    change('delete bob', (scene) => manageUser(scene, 'UserDelete', {})),
    change('delete the tokens', (scene) => scene.call('admin', 'QuorumDelete', { scope: 'all' })),
  ],
};

export const USER_KEY_TABLES = [
  ONE_KEY,
  WRAPPING_KEY,
  SESSION_KEY,
  APPROVALS_FOR_A_KEY,
  APPROVALS_FOR_USERS,
];
