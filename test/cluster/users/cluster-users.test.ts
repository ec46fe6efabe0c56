import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ClusterUsers, describeHsm, mergeUsers } from '../../../src/cluster/users/cluster-users.js';
import { Member } from '../../../src/cluster/records/member.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { Channel } from '../../../src/cluster/supervision/channel.js';
import type { ListedUser } from '../../../src/protocol/hsm/session-results.js';
import type { HsmUser } from '../../../src/protocol/hsm/frames.js';
import { HsmHost, PASSWORDS, type TestHsm } from '../../support/hsm/hsm-host.js';
import { refused } from '../../support/refusal.js';

const user = (username: string, changes: Partial<HsmUser> = {}): HsmUser => ({
  username,
  role: 'crypto-user',
  locked: false,
  ...changes,
});

describe('users of several HSMs', () => {
  const listed = { role: 'crypto-user', locked: 'false', mfa: [], quorum: [] };

  test("that are equal are listed once, in the first HSM's order", () => {
    const list = [user('b'), user('a', { role: 'appliance-user' })];
    expect(mergeUsers([list, [...list].reverse()])).toEqual([
      { username: 'b', ...listed, 'cluster-coverage': 'full' },
      {
        ...listed,
        username: 'a',
        role: 'internal(APPLIANCE_USER)',
        'cluster-coverage': 'full',
      },
    ]);
  });

  test.each<[string, HsmUser[][], Partial<ListedUser>]>([
    ['their role', [[user('a')], [user('a', { role: 'admin' })]], { role: 'inconsistent' }],
    [
      'whether they are locked',
      [[user('a')], [user('a', { locked: true })]],
      { locked: 'inconsistent' },
    ],
    ['which HSMs have them', [[user('a')], []], { 'cluster-coverage': 'inconsistent' }],
    ['nothing', [[user('a', { locked: true })], [user('a', { locked: true })]], { locked: 'true' }],
  ])('that differ in %s', (_, lists, shown) => {
    const [one] = mergeUsers(lists);
    expect(one).toEqual({ username: 'a', ...listed, 'cluster-coverage': 'full', ...shown });
  });

  const keyed = (changes: Partial<HsmUser> = {}): HsmUser =>
    user('a', { mfa: true, keyHash: 'k', ...changes });
  const strategy = (status: string): unknown => [{ strategy: 'token-sign', status }];

  test.each<[string, HsmUser[][], unknown, unknown]>([
    ['everywhere', [[keyed()], [keyed()]], strategy('enabled'), []],
    ['somewhere', [[keyed()], [user('a')]], strategy('inconsistent'), []],
    ['with different keys', [[keyed()], [keyed({ keyHash: 'l' })]], strategy('inconsistent'), []],
    ['on the HSMs that have the user', [[keyed()], []], strategy('enabled'), []],
    [
      'and a quorum key on one HSM only',
      [[keyed({ quorum: true })], [keyed()]],
      strategy('enabled'),
      strategy('inconsistent'),
    ],
    [
      'on no HSM, with a quorum key',
      [[user('a', { quorum: true, keyHash: 'k' })]],
      [],
      strategy('enabled'),
    ],
  ])('a second factor %s', (_, lists, mfa, quorum) => {
    expect(mergeUsers(lists)).toMatchObject([{ username: 'a', mfa, quorum }]);
  });

  test('that only other HSMs have are listed last', () => {
    const names = mergeUsers([[user('b')], [user('a'), user('b')]]).map((one) => one.username);
    expect(names).toEqual(['b', 'a']);
  });
});

test("an HSM is described with its module's data", () => {
  const version = { major: 2, minor: 6 };
  const device = { vendor: 'A vendor', model: 'A model v2', hardware: version, firmware: version };
  expect(describeHsm('hsm-a', { serial: 'abc', device }, 'FIPS')).toMatchObject({
    'hsm-id': 'hsm-a',
    vendor: 'A vendor',
    'serial-number': 'abc',
    'firmware-id': 'A-model-v2-FW-2.06-0',
    'firmware-version-major': '2',
    'hardware-version-minor': '6',
  });
});

/** Uses real HSMs that are initialized but not activated, as in a cluster before its activation. */
describe('activation', () => {
  let host: HsmHost;
  beforeEach(async () => {
    host = await HsmHost.open();
  });
  afterEach(async () => {
    for (const channel of channels.splice(0)) channel.close();
    await host[Symbol.asyncDispose]();
  });

  const channels: Channel[] = [];
  const activated: string[] = [];
  beforeEach(() => activated.splice(0));
  const NEW = 'password-9';

  interface TestMember {
    readonly id: TestHsm['id'];
    channel: Channel | undefined;
    readonly epoch: number;
    readonly hsm: TestHsm;
  }

  async function newMember(preCrypto?: string): Promise<TestMember> {
    const hsm = await host.newHsm().start();
    const client = await hsm.connect();
    await host.foundOnly(hsm, client, preCrypto);
    client.end();
    const { socket: path } = hsm.launch;
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const channel = await Channel.connect({ path, hsm: hsm.id, cluster: host.cluster, deadline });
    channels.push(channel);
    return { id: hsm.id, channel, epoch: 1, hsm };
  }

  function createClusterUsers(members: readonly TestMember[]): {
    users: ClusterUsers;
    record: { state: 'INITIALIZED' | 'ACTIVE'; sourceBackupId: null; certificate: string };
  } {
    const state: 'INITIALIZED' | 'ACTIVE' = 'INITIALIZED';
    const record = { state, sourceBackupId: null, certificate: 'signed', mode: 'FIPS' } as {
      state: typeof state | 'ACTIVE';
      sourceBackupId: null;
      certificate: string;
      mode: 'FIPS';
    };
    const users = new ClusterUsers({
      cluster: { id: host.cluster, record, members },
      secrets: { getPassword: async () => PASSWORDS.preCrypto },
      activated: async (id) => {
        activated.push(id);
        record.state = 'ACTIVE';
      },
    });
    return { users, record };
  }

  async function logIn({ channel }: TestMember, password: string): Promise<number> {
    if (!channel) throw new Error('the HSM has no channel');
    const admin = { username: 'admin', password };
    return (await Member.login(channel, admin, deadlineIn(LIMITS.request_timeout_ms))).session;
  }

  const findAdmin = async (users: ClusterUsers): Promise<ListedUser | undefined> =>
    (await users.userList()).find(({ username }) => username === 'admin');

  test("sets the admin's password on every HSM, once", async () => {
    const members = [await newMember(), await newMember()];
    const { users } = createClusterUsers(members);
    expect(await findAdmin(users)).toMatchObject({ role: 'unactivated-admin', locked: 'false' });
    await users.activate(NEW);
    expect(activated).toEqual([host.cluster]);
    expect(await findAdmin(users)).toMatchObject({ role: 'admin', 'cluster-coverage': 'full' });
    for (const member of members) {
      expect(await logIn(member, NEW)).toBeGreaterThan(0);
      await expect(logIn(member, PASSWORDS.preCrypto)).rejects.toEqual(
        refused('HsmCredentialsRefused'),
      );
    }
    for (const password of [NEW, 'password-10']) {
      await expect(users.activate(password)).rejects.toEqual(
        refused('KeyspanRefused', 'Cluster has already been activated'),
      );
    }
    expect(activated).toHaveLength(1);
  });

  test('needs the same password for an HSM that was absent', async () => {
    const [one, other] = [await newMember(), await newMember()];
    const { users } = createClusterUsers([one, other]);
    const { channel } = other;
    other.channel = undefined;
    await users.activate(NEW);
    other.channel = channel;
    expect(await findAdmin(users)).toMatchObject({ role: 'inconsistent' });
    await expect(users.activate('password-10')).rejects.toEqual(refused('KeyspanRefused'));
    expect(await findAdmin(users)).toMatchObject({ role: 'inconsistent' });
    await users.activate(NEW);
    expect(await findAdmin(users)).toMatchObject({ role: 'admin', locked: 'false' });
    expect(await logIn(other, NEW)).toBeGreaterThan(0);
  });

  test('that fails on one HSM is reported and not complete', async () => {
    const { users } = createClusterUsers([
      await newMember(),
      await newMember('another-random-password'),
    ]);
    await expect(users.activate(NEW)).rejects.toEqual(
      refused(
        'KeyspanRefused',
        'Cluster activation failed on 1 of 2 HSMs. Try again with the same password',
      ),
    );
    expect(activated).toEqual([]);
    expect(await findAdmin(users)).toMatchObject({ role: 'inconsistent' });
  });

  test('that was not stored can be repeated', async () => {
    const { users, record } = createClusterUsers([await newMember()]);
    await users.activate(NEW);
    record.state = 'INITIALIZED';
    await expect(users.activate('password-10')).rejects.toEqual(refused('KeyspanRefused'));
    await users.activate(NEW);
    expect(activated).toHaveLength(2);
  });

  test('users are listed from each active HSM, with locks', async () => {
    const members = [await newMember(), await newMember()];
    const [one, other] = members as [TestMember, TestMember];
    const { users } = createClusterUsers(members);
    await users.activate(NEW);
    for (let time = 0; time < LIMITS.hsm_login_failures_max; time += 1) {
      await expect(logIn(other, 'wrong')).rejects.toEqual(refused('HsmCredentialsRefused'));
    }
    expect(await findAdmin(users)).toMatchObject({ role: 'admin', locked: 'inconsistent' });
    await other.hsm.kill();
    // the HSM's exit may not have been noticed yet
    expect(await findAdmin(users)).toMatchObject({ locked: 'false', 'cluster-coverage': 'full' });
    expect((await users.hsmInfo()).map((hsm) => hsm['hsm-id'])).toEqual([one.id]);
    await one.hsm.kill();
    await expect(users.userList()).rejects.toEqual(refused('KeyspanConnection'));
    one.channel = undefined;
    other.channel = undefined;
    await expect(users.userList()).rejects.toEqual(refused('VaultUnavailable'));
    await expect(users.activate(NEW)).rejects.toEqual(refused('VaultUnavailable'));
  });

  test('a user must have the given role', async () => {
    const { users } = createClusterUsers([await newMember()]);
    await expect(users.expect('admin', 'admin')).rejects.toEqual(refused('HsmCredentialsRefused'));
    await users.activate(NEW);
    await users.expect('ADMIN', 'admin');
    for (const [name, role] of [
      ['admin', 'crypto-user'],
      ['nobody', 'admin'],
    ] as const) {
      await expect(users.expect(name, role)).rejects.toEqual(refused('HsmCredentialsRefused'));
    }
  });
});
