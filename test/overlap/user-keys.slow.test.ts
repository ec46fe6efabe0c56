import { afterAll, beforeAll } from 'vitest';
import { change } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import {
  ALICE_GENERATES,
  BOB,
  changeKey,
  DELETE_KEY,
  LIST_KEYS,
  RENAME_KEY,
  WRAP,
  type UserOperation,
} from '../support/overlap/user-operations.js';
import { PASSWORD, UserScene, WRAPPING } from '../support/overlap/user-scene.js';

let scene: UserScene;
beforeAll(async () => {
  scene = await UserScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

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
  regressions: [[ALICE_GENERATES, LIST_KEYS, 'call of HSM insert #2']],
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
  regressions: [[SIGN, SIGN, 'answer to HSM sign #1']],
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
