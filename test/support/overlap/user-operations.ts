// Operations of HSM users that several tables share.
import { change, read, type Operation } from './operations.js';
import { AES, NEW_PASSWORDS, PASSWORD, WRAPPING, type UserScene } from './user-scene.js';

export type UserOperation = Operation<UserScene>;

export const BOB = { username: 'bob', role: 'crypto-user' };

export const generateKey =
  (user: string, params: object = {}): UserOperation['steps'][0] =>
  (scene) =>
    scene.call(user, 'KeyGenerate', { spec: AES, key: { label: 'new' }, ...params });

/** A change of alice's key `aes`. */
export const changeKey = (name: string, action: string, params: object = {}): UserOperation =>
  change(name, (scene) => scene.call('alice', action, { key: scene.keys.aes, ...params }), {
    actions: [`websocket:${action}`],
  });

export const DELETE_KEY = changeKey('delete the key', 'KeyDelete');
export const RENAME_KEY: UserOperation = change(
  'rename the key',
  (scene, place) =>
    scene.call('alice', 'KeySetAttribute', {
      key: scene.keys.aes,
      name: 'label',
      value: `name-${place}`,
    }),
  { actions: ['websocket:KeySetAttribute'] },
);
export const ALICE_GENERATES: UserOperation = change(
  'alice generates a key',
  generateKey('alice'),
  { actions: ['websocket:KeyGenerate'] },
);
export const BOB_GENERATES: UserOperation = change('bob generates a key', generateKey('bob'));
export const LIST_KEYS: UserOperation = read('list the keys', (scene) => scene.listKeys('alice'));

export const CREATE_USER: UserOperation = change(
  'create a user',
  (scene) => scene.call('admin', 'UserCreate', { ...BOB, username: 'carol', password: PASSWORD }),
  { actions: ['websocket:UserCreate'] },
);
export const DELETE_BOB: UserOperation = change(
  'delete bob',
  (scene) => scene.call('admin', 'UserDelete', BOB),
  { actions: ['websocket:UserDelete'] },
);
export const SET_PASSWORD: UserOperation = change(
  "the admin sets bob's password",
  (scene, place) =>
    scene.call('admin', 'UserChangePassword', { ...BOB, password: NEW_PASSWORDS[place] }),
  { actions: ['websocket:UserChangePassword'] },
);

export const CREATE_KMS_KEY: UserOperation = change('CreateKey', ({ endpoints }) =>
  endpoints.kms('CreateKey'),
);

export const WRAP: UserOperation = read('wrap the key', (scene) =>
  scene.call('alice', 'KeyWrap', {
    ...WRAPPING,
    payload: scene.keys.aes,
    wrapping: scene.keys.wrapping,
  }),
);
