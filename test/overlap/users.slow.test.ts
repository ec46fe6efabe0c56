import { afterAll, beforeAll } from 'vitest';
import { capture, change, read, sequence, valueOrCode } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import { RESTORE, TAKE_BACKUP, TAKE_SNAPSHOT } from '../support/overlap/saved-states.js';
import {
  ALICE_GENERATES,
  BOB,
  BOB_GENERATES,
  changeKey,
  CREATE_KMS_KEY,
  CREATE_USER,
  DELETE_BOB,
  DELETE_KEY,
  generateKey,
  LIST_KEYS,
  RENAME_KEY,
  SET_PASSWORD,
  type UserOperation,
} from '../support/overlap/user-operations.js';
import { NEW_PASSWORDS, PASSWORD, UserScene, WRAPPING } from '../support/overlap/user-scene.js';

let scene: UserScene;
beforeAll(async () => {
  scene = await UserScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

const LOG_IN: UserOperation = change('bob logs in', (_, place) =>
  scene.logIn('bob', { as: `login-${place}` }),
);
const LOG_OUT: UserOperation = change('bob logs out', () => scene.call('bob', 'UserLogout'));
const CHANGE_PASSWORD: UserOperation = change('bob changes his password', (_, place) =>
  scene.call('bob', 'UserChangePassword', { ...BOB, password: NEW_PASSWORDS[place] }),
);
const CREATE_BOB: UserOperation = change('create bob', () =>
  scene.call('admin', 'UserCreate', { ...BOB, password: PASSWORD }),
);

testPairs(() => scene, {
  name: 'a user and his keys',
  operations: [
    BOB_GENERATES,
    change('bob generates a session key', generateKey('bob', { sessionKey: true })),
    change('alice generates a key for bob too', generateKey('alice', { share: ['bob'] })),
    change('alice shares a key with bob', () =>
      scene.call('alice', 'KeyShare', { key: scene.keys.wrapping, username: 'bob' }),
    ),
    DELETE_BOB,
    sequence(DELETE_BOB, CREATE_BOB),
    SET_PASSWORD,
    LOG_OUT,
    read('bob lists his keys', () => scene.listKeys('bob')),
  ],
  regressions: [
    [BOB_GENERATES, DELETE_BOB],
    [BOB_GENERATES, LOG_OUT],
  ],
});

testPairs(() => scene, {
  name: 'logins',
  operations: [
    LOG_IN,
    LOG_OUT,
    CHANGE_PASSWORD,
    SET_PASSWORD,
    DELETE_BOB,
    CREATE_USER,
    read('list the users', () => scene.listUsers()),
    RESTORE,
  ],
});

const guess = (): Promise<unknown> => scene.logIn('bob', { as: 'guess', password: 'a-wrong-one' });

testPairs(() => scene, {
  name: 'one wrong password before the lockout',
  async prepare() {
    for (let count = 1; count < 5; count += 1) await capture(guess());
  },
  operations: [
    { name: 'a wrong password', steps: [() => valueOrCode(guess())] },
    LOG_IN,
    SET_PASSWORD,
  ],
});

const WRAP: UserOperation = read('wrap the key', () =>
  scene.call('alice', 'KeyWrap', {
    ...WRAPPING,
    payload: scene.keys.aes,
    wrapping: scene.keys.wrapping,
  }),
);

testPairs(() => scene, {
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
});

testPairs(() => scene, {
  name: 'a wrapping key',
  operations: [
    change('unwrap a key', () =>
      scene.call('alice', 'KeyUnwrap', {
        ...WRAPPING,
        wrapping: scene.keys.wrapping,
        data: scene.wrapped,
        kind: 'aes',
        key: { label: 'new' },
      }),
    ),
    change('delete the wrapping key', () =>
      scene.call('alice', 'KeyDelete', { key: scene.keys.wrapping }),
    ),
    ALICE_GENERATES,
    LIST_KEYS,
  ],
  regressions: [[ALICE_GENERATES, LIST_KEYS]],
});

const SIGN: UserOperation = change('sign', (_, place) =>
  scene.call('alice', 'KeySign', {
    key: scene.keys.guarded,
    mechanism: { name: 'ecdsa', hash: 'sha256' },
    data: Buffer.from(`message ${place}`).toString('base64'),
    approval: scene.approvals.get('key-usage'),
  }),
);

const manageKey = (action: string, params: object): Promise<unknown> =>
  scene.call('alice', action, {
    key: scene.keys.guarded,
    approval: scene.approvals.get('key-management'),
    ...params,
  });

testPairs(() => scene, {
  name: 'approvals for a key',
  async prepare() {
    await scene.approve('alice', 'key-usage');
    await scene.approve('alice', 'key-management');
  },
  operations: [
    SIGN,
    change('rename', (_, place) =>
      manageKey('KeySetAttribute', { name: 'label', value: `name-${place}` }),
    ),
    change('share', () => manageKey('KeyShare', { username: 'bob' })),
    change('delete the tokens', () => scene.call('alice', 'QuorumDelete', { scope: 'user' })),
  ],
  regressions: [[SIGN, SIGN]],
});

const manageUser = (action: string, params: object): Promise<unknown> =>
  scene.call('admin', action, { ...BOB, approval: scene.approvals.get('user'), ...params });

testPairs(() => scene, {
  name: 'approvals for users',
  async prepare() {
    await scene.call('admin', 'QuorumSetValue', { service: 'quorum', value: 2 });
    await scene.approve('admin', 'quorum');
    const approval = scene.approvals.get('quorum');
    await scene.call('admin', 'QuorumSetValue', { service: 'user', value: 2, approval });
    await scene.approve('admin', 'user');
  },
  operations: [
    change('create a user', (_, place) =>
      manageUser('UserCreate', { username: `user${place}`, password: PASSWORD }),
    ),
    change('delete bob', () => manageUser('UserDelete', {})),
    change('delete the tokens', () => scene.call('admin', 'QuorumDelete', { scope: 'all' })),
  ],
});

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
  regressions: [[CAROL_GENERATES, RESTORE]],
});

testPairs(() => scene, {
  name: 'a deleted key that a restore brings back',
  async prepare() {
    await DELETE_KEY.steps[0](scene, 0);
  },
  operations: [
    RESTORE,
    ...[DELETE_KEY, RENAME_KEY, WRAP].map(({ name, steps: [step] }): UserOperation => ({
      name,
      steps: [(_, place) => valueOrCode(step(scene, place))],
    })),
    LIST_KEYS,
  ],
});
