import { describe, expect, test } from 'vitest';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { ClusterUsers } from '../../../src/cluster/users/cluster-users.js';
import { changePassword } from '../../../src/cluster/users/user-changes.js';
import { newCall } from '../../../src/core/call.js';
import { KeyspanError } from '../../../src/core/errors.js';
import {
  drainRequests,
  holdAnswer,
  holdRequest,
  interceptNext,
} from '../../support/cluster/held-requests.js';
import {
  CRYPTO_USER,
  EVERY_KEY,
  getReference,
  useUsersScene,
} from '../../support/cluster/users-scene.js';
import { refusedWith } from '../../support/refusal.js';

const scene = useUsersScene(3);
const lastHsm = () => scene.cluster.members.slice(2);

describe('a request whose login ends', () => {
  const ENDINGS = {
    'a logout': async (user: ClusterSession) => scene.cluster.logout(user),
    'a new password': ({ username }: ClusterSession) =>
      changePassword(scene.admin, { username, ...CRYPTO_USER }),
  };

  test.each(Object.entries(ENDINGS))('with %s returns its new key', async (_, endLogin) => {
    const user = await scene.addUser();
    const hold = holdAnswer(scene.cluster.members, 'key-generate');
    const creating = scene.generateKey(user);
    await hold.reached;
    await endLogin(user);
    hold.release();
    const key = await creating;
    const witness = await scene.logIn(user);
    expect(await scene.cluster.keys.describe(witness, getReference(key))).toEqual(key);
  });

  test('has changed the password on every HSM', async () => {
    const user = await scene.addUser();
    const { username } = user;
    const hold = holdRequest(lastHsm(), 'user-change-password');
    const changing = changePassword(user, { username, ...CRYPTO_USER, password: 'another-one' });
    await hold.reached;
    scene.cluster.logout(user);
    await drainRequests(scene.cluster.members);
    hold.release();
    await changing;
    expect(scene.cluster.users.missedBy(username)).toEqual([]);
  });

  test('has turned its session key into a key of the cluster', async () => {
    const user = await scene.addUser();
    const reference = getReference(await scene.generateKey(user, { isSession: true }));
    const hold = holdAnswer(scene.cluster.members, 'key-keep');
    const keeping = refusedWith(scene.cluster.keys.keepSessionKey(user, reference, newCall()));
    await hold.reached;
    scene.cluster.logout(user);
    hold.release();
    expect(await keeping).toBe('done');
    expect(await scene.countKeys(await scene.logIn(user))).toBe(1);
  });
});

test('two requests to keep a session key make one key', async () => {
  const user = await scene.addUser();
  const reference = getReference(await scene.generateKey(user, { isSession: true }));
  const keep = () => refusedWith(scene.cluster.keys.keepSessionKey(user, reference, newCall()));
  expect(await Promise.all([keep(), keep()])).toEqual(['done', 'HsmUsageRefused']);
  expect(await scene.countKeys(user)).toBe(1);
});

describe('a list of keys', () => {
  async function list(user: ClusterSession) {
    const { keys, total } = await scene.cluster.keys.compare(user, EVERY_KEY);
    const shown = keys.map(({ described }) => [
      described.attributes['label'],
      described['key-info']['cluster-coverage'],
    ]);
    return { shown, total };
  }

  test('neither shows nor counts a key before its commit', async () => {
    const { members, keys } = scene.cluster;
    const user = await scene.addUser();
    for (let count = 0; count < 2; count += 1) await scene.generateKey(user);
    const holds = members.slice(1).map((member) => holdRequest([member], 'insert'));
    const creating = scene.generateKey(user);
    await Promise.all(holds.map(({ reached }) => reached));
    await drainRequests(members);
    const full = ['key', 'full'];
    expect(await list(user)).toEqual({ shown: [full, full], total: 2 });
    const call = { ...newCall(), entry: members[0]?.id };
    expect((await keys.find(user, { ...EVERY_KEY, limit: 1 }, call)).total).toBe(2);
    for (const hold of holds) hold.release();
    await creating;
  });

  test('shows a new key whose last copy is on its way', async () => {
    const user = await scene.addUser();
    const hold = holdRequest(lastHsm(), 'insert');
    const creating = scene.generateKey(user);
    await expect.poll(() => list(user)).toEqual({ shown: [['key', 'full']], total: 1 });
    hold.release();
    await creating;
  });

  test('shows a key that was created between the answers of two HSMs', async () => {
    const user = await scene.addUser();
    const hold = holdRequest(lastHsm(), 'key-find');
    const listing = list(user);
    await hold.reached;
    await scene.generateKey(user);
    hold.release();
    expect(await listing).toEqual({ shown: [['key', 'full']], total: 1 });
  });

  test('shows the newest record of a key that is being changed', async () => {
    const user = await scene.addUser();
    const reference = getReference(await scene.generateKey(user));
    holdRequest(scene.cluster.members.slice(0, 1), 'record-apply');
    await scene.cluster.keys.change(user, reference, { change: { label: 'new' } }, newCall());
    expect((await list(user)).shown).toEqual([['new', 'full']]);
  });

  test('does not call a key inconsistent while it is being deleted', async () => {
    const user = await scene.addUser();
    const reference = getReference(await scene.generateKey(user));
    const hold = holdRequest(lastHsm(), 'discard');
    const listed = holdRequest(scene.cluster.members.slice(0, 1), 'key-find');
    const listing = list(user);
    await listed.reached;
    const deleting = scene.cluster.keys.delete(user, reference, newCall());
    await hold.reached;
    listed.release();
    expect((await listing).shown).toEqual([['key', 'full']]);
    hold.release();
    await deleting;
    expect((await list(user)).shown).toEqual([]);
  });

  test('still shows that an HSM has refused its copy', async () => {
    const user = await scene.addUser();
    const repair = holdRequest(lastHsm(), 'inventory');
    interceptNext(lastHsm(), 'insert', () => Promise.reject(new KeyspanError('HsmDeviceError')));
    await scene.generateKey(user);
    expect((await list(user)).shown).toEqual([['key', 'inconsistent']]);
    repair.release();
    await scene.fixture.clean();
  });
});

test('a list of users waits for a change that only some HSMs have', async () => {
  const { cluster, secrets } = scene.fixture;
  const hold = holdRequest(lastHsm(), 'user-create');
  const creating = scene.addUser('newcomer');
  await hold.reached;
  await drainRequests(cluster.members);
  const listing = new ClusterUsers({ cluster, secrets }).userList();
  await drainRequests(cluster.members);
  hold.release();
  await creating;
  const listed = (await listing).find(({ username }) => username === 'newcomer');
  expect(listed?.['cluster-coverage']).toBe('full');
});
