import { afterAll, beforeAll } from 'vitest';
import { capture, change, read, refusedAlone, sequence } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import { RESTORE, TAKE_SNAPSHOT } from '../support/overlap/saved-states.js';
import {
  BOB,
  BOB_GENERATES,
  CREATE_USER,
  DELETE_BOB,
  generateKey,
  SET_PASSWORD,
  type UserOperation,
} from '../support/overlap/user-operations.js';
import { NEW_PASSWORDS, PASSWORD, UserScene } from '../support/overlap/user-scene.js';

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
    [BOB_GENERATES, DELETE_BOB, 'answer to HSM key-generate #1'],
    [BOB_GENERATES, LOG_OUT, 'answer to store commit ledger #2'],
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
  regressions: [[CHANGE_PASSWORD, LOG_OUT, 'call of HSM user-change-password #2']],
});

const SHOWN_USER = { username: 'crypto_user', role: 'crypto-user' };
const SET_SHOWN_PASSWORD: UserOperation = change('set the password', (_, place) =>
  scene.call('admin', 'UserChangePassword', { ...SHOWN_USER, password: NEW_PASSWORDS[place] }),
);

testPairs(() => scene, {
  name: 'a password that `keyspan credentials` shows',
  async observe() {
    const { password } = (await scene.endpoints.operate('Credentials')).cryptoUser;
    const login = await capture(scene.send('UserLogin', { ...SHOWN_USER, password }));
    if (!login.error) await scene.send('UserLogout', { session: login.value.session });
    return login.error ?? 'the password works';
  },
  operations: [SET_SHOWN_PASSWORD, RESTORE, TAKE_SNAPSHOT],
  regressions: [[SET_SHOWN_PASSWORD, SET_SHOWN_PASSWORD, 'call of store commit user-secret #1']],
});

const guess = (): Promise<unknown> => scene.logIn('bob', { as: 'guess', password: 'a-wrong-one' });

testPairs(() => scene, {
  name: 'one wrong password before the lockout',
  async prepare() {
    for (let count = 1; count < 5; count += 1) await capture(guess());
  },
  operations: [refusedAlone(change('a wrong password', guess)), LOG_IN, SET_PASSWORD],
});
