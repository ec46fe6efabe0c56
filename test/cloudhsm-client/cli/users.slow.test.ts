import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { ListedUser } from '../../../src/protocol/hsm/session-results.js';
import {
  cloudhsmCommand,
  cloudhsmLines,
  type Printed,
} from '../../support/cluster/cloudhsm-lines.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';

const PASSWORD = 'alices-password';
let daemon: DaemonFixture;
let ids: string[];
let admin = '';
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2 });
  ids = (await daemon.hsms()).map(({ id }) => id);
  admin = (await callOperator(daemon.home, 'Credentials')).admin?.password ?? '';
  await createUser('alice');
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

const pin = (username: string, password: string, role: string): Record<string, string> => ({
  CLOUDHSM_ROLE: role,
  CLOUDHSM_PIN: `${username}:${password}`,
});

async function run(
  line: string,
  env: Record<string, string> = pin('admin', admin, 'admin'),
  input: readonly string[] = [],
): Promise<Printed> {
  const options = { home: daemon.home.root, env, input };
  return (await cloudhsmCommand(line.split(' '), options)) as Printed;
}

const done = (data: unknown): Printed => ({ error_code: 0, data });
const failed = (data: unknown): Printed => ({ error_code: 1, data });
const named = (name: string, role = 'crypto-user'): string => `--username ${name} --role ${role}`;

async function createUser(name: string): Promise<void> {
  const created = await run(`user create ${named(name)} --password ${PASSWORD}`);
  expect(created).toMatchObject({ error_code: 0 });
}

async function listed(name: string): Promise<ListedUser | undefined> {
  const { users } = await callOperator(daemon.home, 'UserList');
  return users.find(({ username }) => username === name);
}

/** Runs `work` while the given HSMs are stopped. */
async function whileStopped(away: readonly string[], work: () => Promise<void>): Promise<void> {
  for (const id of away) await callOperator(daemon.home, 'HsmStop', { id });
  for (const id of away) await daemon.hsm(id, 'STOPPED');
  await work();
  for (const id of away) await callOperator(daemon.home, 'HsmStart', { id });
  await daemon.allActive();
}

describe('an admin', () => {
  test('creates a user on every HSM, once', async () => {
    const create = `user create ${named('Amy')} --password ${PASSWORD}`;
    expect(await run(create)).toEqual(done({ username: 'amy', role: 'crypto-user' }));
    expect(await listed('amy')).toMatchObject({ 'cluster-coverage': 'full' });
    expect(await run(create)).toEqual(failed('User already exists'));
    const amy = pin('AMY', PASSWORD, 'crypto-user');
    expect(await run('user list', amy)).toMatchObject({ error_code: 0 });
  });

  test('is prompted twice if the password is omitted', async () => {
    const create = `user create ${named('bob')}`;
    const differing = ['one-password', 'another-one'];
    const admins = pin('admin', admin, 'admin');
    expect(await run(create, admins, differing)).toEqual(failed('The passwords do not match'));
    expect(await listed('bob')).toBeUndefined();
    expect(await run(create, admins, ['bobs-password', 'bobs-password'])).toMatchObject(
      done({ username: 'bob' }),
    );
  });

  test("changes a user's password, which invalidates the old one", async () => {
    await createUser('ben');
    const change = `user change-password ${named('ben')} --password bens-second`;
    expect(await run(change)).toEqual(done({ username: 'ben', role: 'crypto-user' }));
    const old = pin('ben', PASSWORD, 'crypto-user');
    expect(await run('user list', old)).toEqual(failed('Incorrect authentication credentials'));
    const fresh = pin('ben', 'bens-second', 'crypto-user');
    expect(await run('user list', fresh)).toMatchObject({ error_code: 0 });
  });

  test('deletes a user only if the role matches', async () => {
    await createUser('bill');
    const wrong = failed('Specified user does not exist');
    expect(await run(`user delete ${named('bill', 'admin')}`)).toEqual(wrong);
    expect(await run(`user delete ${named('bill')}`)).toEqual(
      done({ username: 'bill', role: 'crypto-user' }),
    );
    expect(await run(`user delete ${named('bill')}`)).toEqual(wrong);
    expect(await listed('bill')).toBeUndefined();
  });

  test.each([
    ['generate-symmetric aes --key-length-bytes 32'],
    ['generate-symmetric generic-secret --key-length-bytes 32'],
  ])('deletes a user only once it owns no keys: %s', async (generate) => {
    const owner = pin('owner', PASSWORD, 'crypto-user');
    await run(`user create ${named('owner')} --password ${PASSWORD}`);
    expect(await run(`key ${generate} --label owned`, owner)).toMatchObject({ error_code: 0 });
    expect(await run(`user delete ${named('owner')}`)).toEqual(
      failed('owner owns 1 key, and cannot be deleted until it owns none'),
    );
    await run('key delete --filter attr.label=owned', owner);
    expect(await run(`user delete ${named('owner')}`)).toMatchObject({ error_code: 0 });
  });

  test('cannot delete kmsuser', async () => {
    const message = failed('kmsuser is reserved for KMS in this cluster');
    expect(await run(`user delete ${named('kmsuser')}`)).toEqual(message);
    const change = `user change-password ${named('kmsuser')} --password ${PASSWORD}`;
    expect(await run(change)).toEqual(message);
  });

  test('changes its own password, which `keyspan credentials` then shows', async () => {
    const second = 'the-second-of-admins';
    const change = `user change-password ${named('admin', 'admin')} --password ${second}`;
    expect(await run(change)).toMatchObject({ error_code: 0 });
    expect((await callOperator(daemon.home, 'Credentials')).admin?.password).toBe(second);
    admin = second;
    expect(await run('user list')).toMatchObject({ error_code: 0 });
  });
});

describe('a crypto-user', () => {
  const alice = pin('alice', PASSWORD, 'crypto-user');

  test.each([
    ['create', `user create ${named('carol')} --password ${PASSWORD}`],
    ['delete', `user delete ${named('alice')}`],
    ['change another user', `user change-password ${named('crypto_user')} --password ${PASSWORD}`],
  ])('cannot %s', async (_what, line) => {
    expect(await run(line, alice)).toMatchObject({ error_code: 1 });
    expect(await listed('carol')).toBeUndefined();
    expect(await listed('alice')).toBeDefined();
  });

  test('changes its own password', async () => {
    const change = (to: string): string =>
      `user change-password ${named('alice')} --password ${to}`;
    expect(await run(change('alices-second'), alice)).toMatchObject({ error_code: 0 });
    const second = pin('alice', 'alices-second', 'crypto-user');
    expect(await run(change(PASSWORD), second)).toMatchObject({ error_code: 0 });
  });
});

describe('errors that are detected without contacting the HSMs', () => {
  test.each([
    ['a name with a hyphen', `user create ${named('a-b')} --password ${PASSWORD}`, "'-'"],
    ['a long name', `user create ${named('a'.repeat(32))} --password ${PASSWORD}`, '1 to 31'],
    ['a short password', `user create ${named('carol')} --password short`, '8 to 32'],
    [
      'a password with a colon',
      `user create ${named('carol')} --password with:colon`,
      'must not contain a colon',
    ],
    ['an unknown role', `user create ${named('carol', 'root')} --password ${PASSWORD}`, 'root'],
    ['no name', 'user delete --role admin', '--username'],
  ])('%s', async (_what, line, message) => {
    expect(await run(line)).toEqual(failed(expect.stringContaining(message)));
  });

  test('the user is not logged in to the given cluster', async () => {
    const lines = [
      `login ${named('admin', 'admin')}`,
      admin,
      `user delete ${named('alice')} --cluster-id cluster-abcdefghijk`,
    ];
    const [, refused] = await cloudhsmLines(lines, { home: daemon.home.root });
    expect(refused).toEqual(failed('You are not logged in to the cluster cluster-abcdefghijk'));
    expect(await listed('alice')).toBeDefined();
  });

  test('the user is not logged in', async () => {
    const nobody = failed('You are not logged in, or the login has ended');
    for (const line of [
      `user create ${named('carol')} --password ${PASSWORD}`,
      `user delete ${named('alice')}`,
      `user change-password ${named('alice')} --password ${PASSWORD}`,
    ]) {
      expect(await run(line, {})).toEqual(nobody);
    }
  });
});

/**
 * The cases of inconsistent values from CloudHSM's troubleshooting guide. Each is caused here by an
 * HSM that was down.
 */
describe('a user that differs between HSMs', () => {
  test('is repaired by repeating the command if an HSM missed its creation', async () => {
    const create = `user create ${named('dave')} --password ${PASSWORD}`;
    await whileStopped(ids.slice(0, 1), async () => {
      expect(await run(create)).toMatchObject({ error_code: 0 });
    });
    expect(await listed('dave')).toMatchObject({ 'cluster-coverage': 'inconsistent' });
    expect(await run(create)).toEqual(done({ username: 'dave', role: 'crypto-user' }));
    expect(await listed('dave')).toMatchObject({ 'cluster-coverage': 'full' });
  });

  test('is deleted under both roles and created again if its roles differ', async () => {
    const create = (role: string): Promise<Printed> =>
      run(`user create ${named('eve', role)} --password ${PASSWORD}`);
    await whileStopped(ids.slice(0, 1), async () => {
      expect(await create('crypto-user')).toMatchObject({ error_code: 0 });
    });
    await whileStopped(ids.slice(1), async () => {
      expect(await create('admin')).toMatchObject({ error_code: 0 });
    });
    expect(await listed('eve')).toMatchObject({ role: 'inconsistent' });
    for (const role of ['crypto-user', 'admin']) {
      expect(await run(`user delete ${named('eve', role)}`)).toMatchObject({ error_code: 0 });
    }
    expect(await listed('eve')).toBeUndefined();
    expect(await create('crypto-user')).toMatchObject({ error_code: 0 });
    expect(await listed('eve')).toMatchObject({ role: 'crypto-user', 'cluster-coverage': 'full' });
  });

  test('is unlocked by a new password if only some HSMs locked it', async () => {
    await createUser('fay');
    const wrong = pin('fay', 'wrong-password', 'crypto-user');
    await whileStopped(ids.slice(0, 1), async () => {
      for (let time = 0; time < 5; time += 1) await run('user list', wrong);
    });
    expect(await listed('fay')).toMatchObject({ locked: 'inconsistent' });
    const change = `user change-password ${named('fay')} --password ${PASSWORD}`;
    expect(await run(change)).toMatchObject({ error_code: 0 });
    expect(await listed('fay')).toMatchObject({ locked: 'false' });
  });

  test('is deleted again if an HSM missed its deletion', async () => {
    await createUser('gus');
    const remove = `user delete ${named('gus')}`;
    await whileStopped(ids.slice(1), async () => {
      expect(await run(remove)).toMatchObject({ error_code: 0 });
    });
    expect(await listed('gus')).toMatchObject({ 'cluster-coverage': 'inconsistent' });
    expect(await run(remove)).toMatchObject({ error_code: 0 });
    expect(await listed('gus')).toBeUndefined();
  });
});

test('a new HSM gets all current users', async () => {
  const hsm = await callOperator(daemon.home, 'HsmAdd', {}, 60_000);
  expect(await listed('alice')).toMatchObject({ 'cluster-coverage': 'full' });
  await callOperator(daemon.home, 'HsmRemove', { id: hsm.id }, 60_000);
});

test('the audit log contains each attempted change, and no password', async () => {
  const hal = pin('hal', PASSWORD, 'crypto-user');
  const create = `user create ${named('hal')} --password ${PASSWORD}`;
  await run(create);
  await run(create);
  await run(create, hal);
  await run(`user change-password ${named('hal')} --password hals-second`, hal);
  await run(`user change-password ${named('hal')} --password hals-third`);
  await run(`user change-password ${named('kmsuser')} --password ${PASSWORD}`);
  await run(`user delete ${named('hal', 'admin')}`);
  const text = await daemon.auditLog();
  expect(text).toMatch(/hal.*HsmUserNotFound/);
  const lines = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  const about = (action: string): unknown[] =>
    lines.filter((line) => line['action'] === action).map(({ code }) => code);
  expect(about('user create')).toContain(undefined);
  expect(about('user create')).toContain('HsmAlreadyExists');
  expect(about('user create')).toContain('HsmRoleRefused');
  expect(about('user delete')).toContain('HsmUserNotFound');
  expect(about('user change-password')).toContain('KeyspanRefused');
  const log = daemon.log();
  for (const secret of [PASSWORD, admin, 'hals-second', 'hals-third']) {
    expect(text).not.toContain(secret);
    expect(log).not.toContain(secret);
  }
});
