import { generateKeyPairSync } from 'node:crypto';
import { OpensslAuthorities } from '../../cryptography/openssl-authorities.js';
import { capture, change, read, refusedAlone, sequence, type Table } from '../operations.js';
import { RESTORE, TAKE_SNAPSHOT } from '../saved-states.js';
import {
  BOB,
  BOB_GENERATES,
  CREATE_USER,
  DELETE_BOB,
  generateKey,
  SET_PASSWORD,
  type UserOperation,
} from '../user-operations.js';
import { NEW_PASSWORDS, PASSWORD, type UserScene } from '../user-scene.js';

const LOG_IN: UserOperation = change(
  'bob logs in',
  (scene, place) => scene.logIn('bob', { as: `login-${place}` }),
  { actions: ['websocket:UserLogin'] },
);
const LOG_OUT: UserOperation = change('bob logs out', (scene) => scene.call('bob', 'UserLogout'), {
  actions: ['websocket:UserLogout'],
});
const CHANGE_PASSWORD: UserOperation = change('bob changes his password', (scene, place) =>
  scene.call('bob', 'UserChangePassword', { ...BOB, password: NEW_PASSWORDS[place] }),
);
const CREATE_BOB: UserOperation = change('create bob', (scene) =>
  scene.call('admin', 'UserCreate', { ...BOB, password: PASSWORD }),
);

const USER_AND_KEYS: Table<UserScene> = {
  name: 'a user and his keys',
  operations: [
    BOB_GENERATES,
    change('bob generates a session key', generateKey('bob', { sessionKey: true })),
    change('alice generates a key for bob too', generateKey('alice', { share: ['bob'] })),
    change('alice shares a key with bob', (scene) =>
      scene.call('alice', 'KeyShare', { key: scene.keys.wrapping, username: 'bob' }),
    ),
    DELETE_BOB,
    sequence(DELETE_BOB, CREATE_BOB),
    SET_PASSWORD,
    LOG_OUT,
    read('bob lists his keys', (scene) => scene.listKeys('bob')),
  ],
  regressions: [
    [BOB_GENERATES, DELETE_BOB, 'answer to HSM key-generate #1'],
    [BOB_GENERATES, LOG_OUT, 'answer to store commit ledger #1'],
  ],
};

const LOGINS: Table<UserScene> = {
  name: 'logins',
  operations: [
    LOG_IN,
    LOG_OUT,
    CHANGE_PASSWORD,
    SET_PASSWORD,
    DELETE_BOB,
    CREATE_USER,
    read('list the users', (scene) => scene.listUsers()),
    RESTORE,
  ],
  regressions: [[CHANGE_PASSWORD, LOG_OUT, 'call of HSM user-change-password #2']],
};

const SHOWN_USER = { username: 'crypto_user', role: 'crypto-user' };
const SET_SHOWN_PASSWORD: UserOperation = change('set the password', (scene, place) =>
  scene.call('admin', 'UserChangePassword', { ...SHOWN_USER, password: NEW_PASSWORDS[place] }),
);

const SHOWN_PASSWORD: Table<UserScene> = {
  name: 'a password that `keyspan credentials` shows',
  async observe(scene) {
    const { password } = (await scene.endpoints.operate('Credentials')).cryptoUser;
    const login = await capture(scene.send('UserLogin', { ...SHOWN_USER, password }));
    if (!login.error) await scene.send('UserLogout', { session: login.value.session });
    return login.error ?? 'the password works';
  },
  operations: [SET_SHOWN_PASSWORD, RESTORE, TAKE_SNAPSHOT],
  regressions: [[SET_SHOWN_PASSWORD, SET_SHOWN_PASSWORD, 'call of store commit user-secret #1']],
};

const guess = (scene: UserScene): Promise<unknown> =>
  scene.logIn('bob', { as: 'guess', password: 'a-wrong-one' });

const BEFORE_LOCKOUT: Table<UserScene> = {
  name: 'one wrong password before the lockout',
  async prepare(scene) {
    for (let count = 1; count < 5; count += 1) await capture(guess(scene));
  },
  operations: [refusedAlone(change('a wrong password', guess)), LOG_IN, SET_PASSWORD],
};

const request = (login: string, action: string, params: object): UserOperation =>
  change(action, (scene) => scene.call(login, action, params), {
    actions: [`websocket:${action}`],
  });

const PUBLIC_KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey;

const DELETED_USER: Table<UserScene> = {
  name: 'the requests of a user who is being deleted',
  operations: [DELETE_BOB],
  against: [
    request('bob', 'KeyGeneratePair', {
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: { label: 'new-public' },
      privateKey: { label: 'new-private' },
    }),
    request('bob', 'KeyImport', {
      pem: PUBLIC_KEY.export({ type: 'spki', format: 'pem' }),
      type: 'ec',
      key: { label: 'imported' },
    }),
    // it is refused while only some of the HSMs have the user
    {
      ...request('bob', 'QuorumGenerate', { service: 'registration' }),
      conflicts: ['KeyspanRefused'],
    },
  ],
};

const QUORUM_VALUE: Table<UserScene> = {
  name: 'a quorum and its approvers',
  observe: (scene) => scene.send('QuorumListValues'),
  operations: [request('admin', 'QuorumSetValue', { service: 'quorum', value: 2 })],
  against: [request('admin', 'UserDelete', { username: 'officer', role: 'admin' })],
};

function createAnchor(name: string): string {
  using authorities = new OpensslAuthorities();
  return authorities.certify(name, { key: 'P-256' });
}

const anchors: string[] = [];

const TRUST_ANCHORS: Table<UserScene> = {
  name: 'trust anchors',
  async prepare(scene) {
    if (anchors.length === 0) anchors.push(createAnchor('first'), createAnchor('second'));
    await scene.call('admin', 'MtlsRegisterTrustAnchor', { certificate: anchors[0] });
  },
  observe: async (scene) => (await scene.send('MtlsListTrustAnchors')).anchors,
  operations: [
    change(
      'MtlsRegisterTrustAnchor',
      (scene) => scene.call('admin', 'MtlsRegisterTrustAnchor', { certificate: anchors[1] }),
      { actions: ['websocket:MtlsRegisterTrustAnchor'] },
    ),
    request('admin', 'MtlsDeregisterTrustAnchor', { reference: 1 }),
  ],
};

export const USER_TABLES = [
  TRUST_ANCHORS,
  DELETED_USER,
  QUORUM_VALUE,
  USER_AND_KEYS,
  LOGINS,
  SHOWN_PASSWORD,
  BEFORE_LOCKOUT,
];
