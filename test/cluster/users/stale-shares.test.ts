import { afterEach, expect, test } from 'vitest';
import type { KeyView } from '../../../src/cluster/keys/key-views.js';
import type { Member } from '../../../src/cluster/records/member.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { newCall } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { holdAnswer, holdRequest, interceptNext } from '../../support/cluster/held-requests.js';
import { CRYPTO_USER, EVERY_KEY, useUsersScene } from '../../support/cluster/users-scene.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { refused } from '../../support/refusal.js';

const scene = useUsersScene(3);
const limits = { ...LIMITS };
afterEach(() => void Object.assign(LIMITS, limits));

const share = (owner: ClusterSession, { id }: KeyView, { username }: ClusterSession) =>
  scene.cluster.records.change(owner, id, { share: [username] }, newCall());

/** One key is shared at its creation, and one afterwards, so the ledger has only that record. */
async function shareTwoKeys() {
  const [owner, leaver, other] = [
    await scene.addUser(),
    await scene.addUser(),
    await scene.addUser(),
  ];
  const first = await scene.generateKey(owner, { share: [leaver.username, other.username] });
  const second = await scene.generateKey(owner, { share: [other.username] });
  await share(owner, second, leaver);
  await scene.fixture.waitUntilIdle();
  expect(await scene.countKeys(leaver)).toBe(2);
  return { owner, leaver, other, first, second };
}

/** Leaves the shares, as releases up to 0.15.0 did. */
async function deleteOnly(user: ClusterSession): Promise<void> {
  for (const member of scene.cluster.members)
    interceptNext([member], 'shares-find', () => Promise.reject(new KeyspanError('HsmBusy')));
  await scene.deleteUser(user);
}

async function listShares(member: Member, { username }: ClusterSession) {
  const fields = { username, after: '', limit: 10 };
  return (await member.ask('shares-find', fields, deadlineIn(30_000))).items;
}

async function whileStopped(members: readonly Member[], work: () => Promise<unknown>) {
  for (const { id } of members) await scene.cluster.setIntent(id, 'stop');
  const isDown = () => members.every(({ channel }) => !channel);
  await eventually(async () => isDown() || undefined, 'the HSMs have stopped');
  try {
    await work();
  } finally {
    for (const { id } of members) await scene.cluster.setIntent(id, 'run');
    for (const member of members) await eventually(async () => member.channel, 'an active HSM');
    await scene.fixture.waitUntilIdle();
  }
}

const countInherited = async ({ username }: ClusterSession): Promise<number> =>
  await scene.countKeys(await scene.addUser(username));

test("a deletion ends the user's shares, and no others", async () => {
  const { owner, leaver, other } = await shareTwoKeys();
  Object.assign(LIMITS, { hsm_inventory_page_max: 1 });
  await scene.deleteUser(leaver);
  const { keys } = await scene.cluster.keys.find(owner, EVERY_KEY, newCall());
  expect(JSON.stringify(keys)).not.toContain(`"${leaver.username}"`);
  expect([await countInherited(leaver), await scene.countKeys(other)]).toEqual([0, 2]);
});

test('shares that a deletion has left end when the name is taken again', async () => {
  const { leaver } = await shareTwoKeys();
  await deleteOnly(leaver);
  expect(await listShares(scene.cluster.members[0], leaver)).toHaveLength(2);
  expect(await countInherited(leaver)).toBe(0);
});

test('a user is not created until those shares are gone', async () => {
  const [owner, leaver] = [await scene.addUser(), await scene.addUser()];
  await scene.generateKey(owner, { share: [leaver.username] });
  await deleteOnly(leaver);
  for (const member of scene.cluster.members)
    interceptNext([member], 'record-unshare', () => Promise.reject(new KeyspanError('HsmBusy')));
  await expect(scene.addUser(leaver.username)).rejects.toThrow(refused('HsmBusy'));
  await expect(scene.logIn(leaver)).rejects.toThrow(refused('HsmCredentialsRefused'));
  expect(await countInherited(leaver)).toBe(0);
});

test('creating a user who exists takes nothing away', async () => {
  const { leaver } = await shareTwoKeys();
  const again = createUser(scene.admin, { username: leaver.username, ...CRYPTO_USER });
  await expect(again).rejects.toThrow(refused('HsmAlreadyExists'));
  expect(await scene.countKeys(leaver)).toBe(2);
});

test('an HSM does not drop the share of a user whom it has', async () => {
  const { leaver, first } = await shareTwoKeys();
  const [member] = scene.cluster.members;
  const { masked } = await member.ask('record-extract', { keyId: first.id }, deadlineIn(30_000));
  const fields = { masked, username: leaver.username, revision: 9 };
  const dropping = member.ask('record-unshare', fields, deadlineIn(30_000));
  await expect(dropping).rejects.toThrow(refused('HsmAlreadyExists'));
});

test('a share that is committed, but on no HSM yet, ends too', async () => {
  const [owner, leaver] = [await scene.addUser(), await scene.addUser()];
  const key = await scene.generateKey(owner);
  await scene.fixture.waitUntilIdle();
  const { members } = scene.cluster;
  const holds = members.map((member) => holdRequest([member], 'record-apply'));
  const sharing = share(owner, key, leaver);
  await Promise.all(holds.map(({ reached }) => reached));
  const searches = members.map((member) => holdAnswer([member], 'shares-find'));
  const deleting = scene.deleteUser(leaver);
  await Promise.all(searches.map(({ reached }) => reached));
  for (const hold of [...holds, ...searches]) hold.release();
  await Promise.all([sharing, deleting]);
  await scene.fixture.waitUntilIdle();
  for (const member of members) expect(await listShares(member, leaver)).toEqual([]);
});

test('HSMs that were stopped meanwhile come back without the shares', async () => {
  const { leaver } = await shareTwoKeys();
  const stopped = scene.cluster.members.slice(1);
  await whileStopped(stopped, async () => {
    await scene.deleteUser(leaver);
    expect(await countInherited(leaver)).toBe(0);
  });
  for (const member of stopped) expect(await listShares(member, leaver)).toEqual([]);
});

test('an HSM that has missed the deletion does not keep the shares alive', async () => {
  const { leaver } = await shareTwoKeys();
  await whileStopped(scene.cluster.members.slice(2), async () => {
    await deleteOnly(leaver);
  });
  expect(await countInherited(leaver)).toBe(0);
});

test('no user is created while a key is only on HSMs that are out of service', async () => {
  const { leaver, first } = await shareTwoKeys();
  const [last, ...others] = scene.cluster.members;
  await whileStopped(others, async () => {
    await last.ask('discard', { keyId: first.id }, deadlineIn(30_000));
    await scene.cluster.repair();
    await scene.deleteUser(leaver);
    await expect(scene.addUser(leaver.username)).rejects.toThrow('out of service');
  });
  expect(await countInherited(leaver)).toBe(0);
});
