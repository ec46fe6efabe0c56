import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import {
  admit,
  beginLogin,
  endLogin,
  forgetFailures,
  checkPasswordChange,
  checkUserCreation,
  checkUserDeletion,
  type Session,
} from '../../../src/hsm/authority/authority.js';
import type { UserRecord } from '../../../src/hsm/authority/records.js';
import {
  HSM_OPERATIONS,
  HSM_ROLES,
  type HsmOperation,
  type HsmPhase,
  type HsmRole,
} from '../../../src/protocol/hsm/frames.js';

const session = (role: HsmRole, username = 'alice'): Session => ({ id: 1, username, role });

const user = (changes: Partial<UserRecord> = {}): UserRecord => ({
  version: 1,
  username: 'alice',
  role: 'crypto-user',
  revision: 3,
  salt: Buffer.alloc(16, 1),
  hash: Buffer.alloc(32, 2),
  failures: 0,
  locked: false,
  ...changes,
});

/** What each role may request: a complete, independent copy of the rules. */
const TABLE: Record<HsmOperation, [HsmPhase | 'any', readonly HsmRole[] | 'anyone', boolean]> = {
  info: ['any', 'anyone', false],
  'store-seen': ['member', ['appliance-user'], false],
  'fault-add': ['any', 'anyone', false],
  'fault-list': ['any', 'anyone', false],
  'fault-clear': ['any', 'anyone', false],
  identity: ['new', 'anyone', true],
  found: ['new', 'anyone', true],
  'join-offer': ['new', 'anyone', true],
  rejoin: ['new', 'anyone', true],
  join: ['new', 'anyone', true],
  handover: ['member', ['appliance-user'], false],
  login: ['member', 'anyone', false],
  backup: ['member', ['appliance-user'], false],
  'backup-keys': ['member', ['appliance-user'], false],
  leave: ['member', ['appliance-user'], false],
  logout: ['member', HSM_ROLES, false],
  activate: ['member', ['unactivated-admin'], true],
  'user-list': ['member', 'anyone', false],
  'user-create': ['member', ['admin'], true],
  'user-delete': ['member', ['admin'], true],
  'user-change-password': ['member', ['admin', 'crypto-user', 'appliance-user'], true],
  'mfa-challenge': ['member', 'anyone', false],
  'user-change-mfa': ['member', ['admin', 'crypto-user'], true],
  'user-change-quorum': ['member', ['admin', 'crypto-user'], true],
  'user-extract': ['member', ['admin'], false],
  'user-insert': ['member', ['admin'], true],
  'users-extract': ['member', ['appliance-user'], false],
  'token-check': ['member', ['appliance-user'], false],
  'user-reset-failures': ['member', ['appliance-user'], true],
  'users-restore': ['member', ['appliance-user'], true],
  'users-compare': ['member', ['appliance-user'], false],
  'users-apply': ['member', ['appliance-user'], true],
  'token-create': ['member', ['admin', 'crypto-user'], false],
  'token-list': ['member', 'anyone', false],
  'token-delete': ['member', ['admin', 'crypto-user'], false],
  'quorum-values': ['member', 'anyone', false],
  'quorum-set': ['member', ['admin'], true],
  'login-list': ['member', 'anyone', false],
  'mtls-policy': ['member', 'anyone', false],
  'mtls-register': ['member', ['admin'], true],
  'mtls-deregister': ['member', ['admin'], true],
  'mtls-enforce': ['member', ['admin'], true],
  generate: ['member', ['appliance-user', 'crypto-user'], false],
  import: ['member', ['crypto-user'], false],
  insert: ['member', ['appliance-user', 'crypto-user', 'admin'], true],
  extract: ['member', ['appliance-user', 'crypto-user', 'admin'], false],
  hide: ['member', ['appliance-user'], true],
  discard: ['member', ['appliance-user'], true],
  inventory: ['member', ['appliance-user'], false],
  'record-prepare': ['member', ['crypto-user', 'admin'], false],
  'record-apply': ['member', ['appliance-user'], true],
  'record-extract': ['member', ['appliance-user'], false],
  'shares-find': ['member', ['appliance-user'], false],
  'record-unshare': ['member', ['appliance-user'], false],
  'key-renew': ['member', ['appliance-user'], false],
  'object-classes': ['member', ['appliance-user'], false],
  'cluster-key': ['member', ['appliance-user'], false],
  'key-generate': ['member', ['crypto-user'], false],
  'key-pair-generate': ['member', ['crypto-user'], false],
  'key-import': ['member', ['crypto-user'], false],
  'key-unwrap': ['member', ['crypto-user'], false],
  'key-keep': ['member', ['crypto-user'], false],
  'key-wrap': ['member', ['crypto-user'], false],
  'key-destroyable': ['member', ['crypto-user'], false],
  'key-drop': ['member', ['crypto-user'], false],
  'key-find': ['member', ['crypto-user', 'admin'], false],
  'key-export': ['member', ['crypto-user', 'admin'], false],
  'key-acceptable': ['member', ['crypto-user', 'admin'], false],
  'object-find': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'object-create': ['member', ['crypto-user'], false],
  'object-copy': ['member', ['crypto-user'], false],
  'object-reveal': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'direct-use': ['member', ['crypto-user'], false],
  'p11-cipher': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  sign: ['member', ['crypto-user'], false],
  verify: ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'p11-derive': ['member', ['crypto-user'], false],
  digest: ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'stream-open': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'stream-update': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'stream-final': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  'stream-close': ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  random: ['member', ['crypto-user', 'admin', 'appliance-user'], false],
  encrypt: ['member', ['crypto-user'], false],
  decrypt: ['member', ['crypto-user'], false],
  reencrypt: ['member', ['crypto-user'], false],
  'data-key': ['member', ['crypto-user'], false],
  'key-agree': ['member', ['crypto-user'], false],
  'data-key-pair': ['member', ['crypto-user'], false],
  'key-encapsulate': ['member', ['crypto-user'], false],
  'key-decapsulate': ['member', ['crypto-user'], false],
  'partition-mechanisms': ['member', ['appliance-user'], false],
  'partition-open': ['member', ['appliance-user'], false],
  'partition-update': ['member', ['appliance-user'], false],
  'partition-close': ['member', ['appliance-user'], false],
  'partition-init': ['member', ['appliance-user'], false],
  'partition-seal': ['member', ['appliance-user'], false],
  'partition-attach': ['member', ['appliance-user'], false],
  'partition-detach': ['member', ['appliance-user'], false],
  'partition-objects': ['member', ['appliance-user'], false],
  'partition-call': ['member', ['appliance-user'], false],
  'partition-upload': ['member', ['appliance-user'], false],
  'partition-download': ['member', ['appliance-user'], false],
  'partition-direct': ['member', ['appliance-user'], false],
  'directory-open': ['member', ['appliance-user'], false],
  'directory-call': ['member', ['appliance-user'], false],
};

describe('admission', () => {
  test('the table contains all operations', () => {
    expect(Object.keys(TABLE).sort()).toEqual(Object.keys(HSM_OPERATIONS).sort());
  });

  test.each(Object.entries(TABLE))(
    '%s: phase, login, role, epoch',
    (name, [phase, roles, changes]) => {
      const operation = name as HsmOperation;
      for (const now of ['new', 'member'] as const) {
        for (const role of [undefined, ...HSM_ROLES]) {
          for (const frameEpoch of [6, 7, 8]) {
            const who = role && session(role);
            const refusal = admit(operation, frameEpoch, { phase: now, epoch: 7, session: who });
            let expected: string | undefined;
            if (phase !== 'any' && phase !== now) expected = 'HsmPhase';
            else if (roles !== 'anyone' && !role) expected = 'HsmNotLoggedIn';
            else if (roles !== 'anyone' && role && !roles.includes(role))
              expected = 'HsmRoleRefused';
            else if (changes && frameEpoch < 7) expected = 'HsmEpochStale';
            expect(refusal?.refuse).toBe(expected);
          }
        }
      }
    },
  );
});

describe('a login', () => {
  test('by a locked user is refused before the password is checked', () => {
    expect(beginLogin(user({ locked: true }))).toEqual({ refuse: 'HsmUserLocked' });
  });

  test('by an unknown user still verifies a password', () => {
    expect(beginLogin(undefined)).toEqual({ verify: null });
    expect(endLogin(null, false)).toEqual({ refuse: 'HsmCredentialsRefused' });
    expect(endLogin(null, true)).toEqual({ refuse: 'HsmCredentialsRefused' });
  });

  test('writes nothing if nothing changes', () => {
    expect(beginLogin(user())).toEqual({ verify: user() });
    expect(endLogin(user(), true)).toEqual({});
  });

  test('counts wrong passwords and locks the user at the limit', () => {
    let record = user();
    for (let failure = 1; failure <= LIMITS.hsm_login_failures_max; failure += 1) {
      const outcome = endLogin(record, false);
      expect(outcome.refuse).toBe('HsmCredentialsRefused');
      record = outcome.persist as UserRecord;
      expect(record).toMatchObject({ failures: failure, revision: 3 + failure });
      expect(record.locked).toBe(failure === 5);
    }
    expect(beginLogin(record)).toEqual({ refuse: 'HsmUserLocked' });
  });

  test('with the right password resets the counter', () => {
    const outcome = endLogin(user({ failures: 4 }), true);
    expect(outcome.refuse).toBeUndefined();
    expect(outcome.persist).toMatchObject({ failures: 0, locked: false, revision: 4 });
  });
});

describe('users', () => {
  test('can change their own passwords, and admins can also change those of others', () => {
    expect(checkPasswordChange(session('crypto-user'), user(), 'crypto-user')).toBeUndefined();
    expect(checkPasswordChange(session('admin', 'root'), user(), 'crypto-user')).toBeUndefined();
    const other = session('crypto-user', 'bob');
    expect(checkPasswordChange(other, user(), 'crypto-user')?.refuse).toBe('HsmRoleRefused');
    expect(checkPasswordChange(other, undefined, 'crypto-user')?.refuse).toBe('HsmRoleRefused');
  });

  test('are identified by name and role', () => {
    const admin = session('admin', 'root');
    expect(checkPasswordChange(admin, user(), 'admin')?.refuse).toBe('HsmUserNotFound');
    expect(checkPasswordChange(admin, undefined, 'admin')?.refuse).toBe('HsmUserNotFound');
    expect(checkUserDeletion(admin, user(), 'admin')?.refuse).toBe('HsmUserNotFound');
    expect(checkUserDeletion(admin, undefined, 'crypto-user')?.refuse).toBe('HsmUserNotFound');
  });

  test("only the appliance user can change the appliance user's password", () => {
    const appliance = user({ username: 'app_user', role: 'appliance-user' });
    const admin = session('admin', 'root');
    expect(checkPasswordChange(admin, appliance, 'appliance-user')?.refuse).toBe('HsmRoleRefused');
    const self = session('appliance-user', 'app_user');
    expect(checkPasswordChange(self, appliance, 'appliance-user')).toBeUndefined();
  });

  test('are created once, up to the limit', () => {
    const users = new Map([['alice', user()]]);
    expect(checkUserCreation(users, 'bob')).toBeUndefined();
    expect(checkUserCreation(users, 'alice')?.refuse).toBe('HsmAlreadyExists');
    const full = Array.from(
      { length: LIMITS.hsm_users_max },
      (_, at) => [`u${at}`, user()] as const,
    );
    expect(checkUserCreation(new Map(full), 'bob')?.refuse).toBe('HsmBusy');
    expect(checkUserCreation(new Map(full.slice(1)), 'bob')).toBeUndefined();
    expect(checkUserCreation(new Map(full.slice(1)), 'bob', new Set(['pending']))).toMatchObject({
      refuse: 'HsmBusy',
      detail: { kind: 'hsm-full' },
    });
  });

  test('cannot delete themselves', () => {
    const admin = user({ username: 'root', role: 'admin' });
    expect(checkUserDeletion(session('admin', 'root'), user(), 'crypto-user')).toBeUndefined();
    expect(checkUserDeletion(session('admin', 'root'), admin, 'admin')?.refuse).toBe(
      'HsmRoleRefused',
    );
  });
});

test.each([
  { failures: 5, counted: [], left: 0 },
  { failures: 5, counted: [true, false, true, true, true], left: 4 },
  // the first three were before a successful login
  { failures: 2, counted: [true, true, true, false, true], left: 1 },
  { failures: 4, counted: [true, true], left: 2 },
])('a recount of $failures failures with $counted leaves $left', ({ failures, counted, left }) => {
  const locked = failures === LIMITS.hsm_login_failures_max;
  const recounted = forgetFailures(user({ failures, locked }), counted);
  expect(recounted).toEqual(user({ failures: left, revision: 4 }));
});

test('a recount changes neither an admin, nor a user whose failures all still count', () => {
  expect(forgetFailures(user({ role: 'admin', failures: 2 }), [])).toBeUndefined();
  expect(forgetFailures(user(), [true, false])).toBeUndefined();
  expect(forgetFailures(user({ failures: 1 }), [false, true])).toBeUndefined();
});
