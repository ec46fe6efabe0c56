import { randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { deleteUser } from '../../../src/cluster/users/user-changes.js';
import { formatCheck } from '../../../src/cli/clusters/check-text.js';
import { newCall } from '../../../src/core/call.js';
import { KeyspanError } from '../../../src/core/errors.js';
import type { HsmId } from '../../../src/core/ids.js';
import type { InstallationSnapshots } from '../../../src/operator/snapshots/installation-snapshots.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import {
  drainRequests,
  holdAnswer,
  holdRequest,
  interceptNext,
} from '../../support/cluster/held-requests.js';
import { openSnapshots } from '../../support/cluster/snapshot-services.js';
import { AES, getReference, useUsersScene } from '../../support/cluster/users-scene.js';
import { HoldPoint } from '../../support/faults/hold-point.js';
import { refusedWith } from '../../support/refusal.js';

const scene = useUsersScene(3);
const key = { label: 'key', given: {} };

/** Creates the user again, and counts the keys that it gets. */
async function countInherited({ username }: { readonly username: string }): Promise<number> {
  await scene.fixture.waitUntilIdle();
  return await scene.countKeys(await scene.addUser(username));
}

describe('deleting a user', () => {
  const EC = { spec: { type: 'ec', curve: 'secp256r1' } } as const;
  const content = { kind: 'secret-key', type: 'aes', value: Buffer.alloc(32, 1) } as const;
  const CREATIONS = {
    'key-generate': (user) => scene.generateKey(user),
    'key-pair-generate': (user) =>
      scene.cluster.objects.generatePair(user, { publicKey: key, privateKey: key }, EC, newCall()),
    'object-create': (user) =>
      scene.cluster.objects.createObject(user, key, { content }, newCall()),
    'object-copy': async (user) => {
      const { id: fromId } = await scene.generateKey(user, { isSession: true });
      return await scene.cluster.objects.copyObject(user, key, { fromId, isKey: true }, newCall());
    },
    'key-keep': async (user) => {
      const reference = getReference(await scene.generateKey(user, { isSession: true }));
      await scene.cluster.keys.keepSessionKey(user, reference, newCall());
    },
  } satisfies Partial<Record<HsmOperation, (user: ClusterSession) => Promise<unknown>>>;

  test.each(Object.keys(CREATIONS) as (keyof typeof CREATIONS)[])(
    'fails the key of %s, even if the name is taken again',
    async (operation) => {
      const user = await scene.addUser();
      const hold = holdAnswer(scene.cluster.members, operation);
      const creating = refusedWith(CREATIONS[operation](user));
      await hold.reached;
      await scene.deleteUser(user);
      const successor = await scene.addUser(user.username);
      hold.release();
      expect(await creating).toBe('HsmNotLoggedIn');
      expect(await scene.countKeys(successor)).toBe(0);
    },
  );

  test('fails the new key if the name is typed in capitals', async () => {
    const user = await scene.addUser();
    const hold = holdAnswer(scene.cluster.members, 'key-generate');
    const creating = refusedWith(scene.generateKey(user));
    await hold.reached;
    await deleteUser(scene.admin, { username: user.username.toUpperCase(), role: 'crypto-user' });
    hold.release();
    expect(await creating).toBe('HsmNotLoggedIn');
    expect(await countInherited(user)).toBe(0);
  });

  test('is refused by all HSMs if one of them still waits for the new key', async () => {
    const { members } = scene.cluster;
    const user = await scene.addUser();
    const hold = holdRequest(members.slice(2), 'insert');
    const creating = scene.generateKey(user);
    await hold.reached;
    await drainRequests(members);
    const deleting = refusedWith(scene.deleteUser(user));
    await drainRequests(members);
    hold.release();
    await creating;
    expect(await deleting).toBe('HsmRoleRefused');
  });

  test('fails the key that KMS is creating as that user', async () => {
    await using fixture = await ClusterFixture.start(1);
    const { cluster, secrets } = fixture;
    const password = await secrets.getPassword(cluster.id, USERS.admin);
    const admin = await cluster.login(USERS.admin, password);
    const hold = holdAnswer(cluster.members, 'generate');
    const creating = refusedWith(fixture.makeKey());
    await hold.reached;
    await deleteUser(admin, { username: USERS.kms, role: 'crypto-user' });
    hold.release();
    expect(await creating).toBe('VaultUnavailable');
    expect(await cluster.check(false)).toMatchObject({ live: 0 });
  });

  test("does not delay or fail another user's key", async () => {
    const [leaving, staying] = [await scene.addUser(), await scene.addUser()];
    const hold = holdRequest(scene.cluster.members, 'user-delete');
    const deleting = scene.deleteUser(leaving);
    await hold.reached;
    expect(await refusedWith(scene.generateKey(staying))).toBe('done');
    hold.release();
    await deleting;
  });

  test('does not fail the new key if the deletion is refused', async () => {
    const user = await scene.addUser();
    await scene.generateKey(user);
    const hold = holdAnswer(scene.cluster.members, 'key-generate');
    const creating = refusedWith(scene.generateKey(user));
    await hold.reached;
    expect(await refusedWith(scene.deleteUser(user))).toBe('HsmRoleRefused');
    hold.release();
    expect(await creating).toBe('done');
  });

  test.each(['key-generate', 'record-prepare'] as const)(
    'fails a share with that user in %s',
    async (operation) => {
      const [owner, guest] = [await scene.addUser(), await scene.addUser()];
      const reference = getReference(await scene.generateKey(owner));
      const share = [guest.username.toUpperCase()];
      const hold = holdAnswer(scene.cluster.members, operation);
      const sharing = refusedWith(
        operation === 'key-generate'
          ? scene.generateKey(owner, { share })
          : scene.cluster.keys.change(owner, reference, { change: { share } }, newCall()),
      );
      await hold.reached;
      await scene.deleteUser(guest);
      hold.release();
      expect(await sharing).toBe('HsmUserNotFound');
      expect(await countInherited(guest)).toBe(0);
    },
  );
});

describe('a snapshot', () => {
  /** Snapshots of an installation that has nothing but the cluster. */
  function openClusterSnapshots(): InstallationSnapshots {
    const { store } = scene.fixture;
    const sealer = new Sealer(new InstallationKey(randomBytes(32)));
    const snapshots = openSnapshots({ store, sealer, clusters: () => [scene.cluster] });
    onTestFinished(() => snapshots[Symbol.asyncDispose]());
    return snapshots;
  }

  test.each(['key-generate', 'insert'] as const)(
    'that removes a user fails its key after %s',
    async (operation) => {
      const { members } = scene.cluster;
      const snapshots = openClusterSnapshots();
      const { id } = await snapshots.take();
      const user = await scene.addUser();
      const targets = operation === 'insert' ? members.map((member) => [member]) : [members];
      const holds = targets.map((some) => holdAnswer(some, operation));
      const creating = refusedWith(scene.generateKey(user));
      await Promise.all(holds.map(({ reached }) => reached));
      await snapshots.restore(id);
      for (const hold of holds) hold.release();
      expect(await creating).toBe('HsmNotLoggedIn');
      expect(await countInherited(user)).toBe(0);
    },
  );

  test('does not give a new key to an earlier user of the same name', async () => {
    const earlier = await scene.addUser();
    const snapshots = openClusterSnapshots();
    const { id } = await snapshots.take();
    await scene.deleteUser(earlier);
    const later = await scene.addUser(earlier.username);
    const hold = holdAnswer(scene.cluster.members, 'key-generate');
    const creating = refusedWith(scene.generateKey(later));
    await hold.reached;
    await snapshots.restore(id);
    hold.release();
    expect(await creating).toBe('HsmNotLoggedIn');
    expect(await scene.countKeys(await scene.logIn(earlier))).toBe(0);
  });

  test('deletes a key whose commit is under way', async () => {
    const { store } = scene.fixture;
    const snapshots = openClusterSnapshots();
    const { id } = await snapshots.take();
    const user = await scene.addUser();
    const generated = holdAnswer(scene.cluster.members, 'key-generate');
    const what = { key, fields: AES };
    const creating = scene.cluster.objects.create(user, 'key-generate', what, newCall());
    await generated.reached;
    const hold = new HoldPoint();
    const commit = store.commit.bind(store);
    const spy = vi.spyOn(store, 'commit');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementationOnce((part) => hold.wait().then(() => commit(part)));
    generated.release();
    await hold.reached;
    const restoring = snapshots.restore(id);
    await drainRequests(scene.cluster.members);
    hold.release();
    await Promise.all([creating, restoring]);
    expect(await countInherited(user)).toBe(0);
  });

  test.each([undefined, 0, 1])(
    'keeps the new key of an unchanged user, without HSM %s',
    async (at) => {
      const user = await scene.addUser();
      const snapshots = openClusterSnapshots();
      const { id } = await snapshots.take();
      if (at !== undefined) await stopUntilTestEnds(scene.cluster.members[at].id);
      const hold = holdAnswer(scene.cluster.members, 'key-generate');
      const creating = scene.generateKey(user);
      await hold.reached;
      await snapshots.restore(id);
      hold.release();
      await creating;
      expect(await scene.countKeys(user)).toBe(1);
    },
  );

  test('has the owner of each of its keys', async () => {
    const { members } = scene.cluster;
    await scene.generateKey(await scene.addUser());
    const snapshots = openClusterSnapshots();
    const hold = holdAnswer(members, 'backup-keys');
    const taking = snapshots.take();
    await hold.reached;
    const creating = scene.addUser('late').then((user) => scene.generateKey(user));
    await drainRequests(members);
    hold.release();
    const [{ id }] = await Promise.all([taking, creating]);
    await snapshots.restore(id);
    expect(await countInherited({ username: 'late' })).toBe(0);
  });
});

async function stopUntilTestEnds(id: HsmId): Promise<void> {
  const { cluster } = scene;
  await cluster.setIntent(id, 'stop');
  await expect.poll(() => cluster.member(id).supervisor.pid).toBeUndefined();
  onTestFinished(async () => {
    await cluster.setIntent(id, 'run');
    await expect.poll(() => cluster.member(id).channel !== undefined).toBe(true);
  });
}

describe('a check of the cluster', () => {
  test('names a key without an owner, and stays clean', async () => {
    const { cluster } = scene;
    const users = await cluster.users.save(async (saved) => saved);
    const user = await scene.addUser();
    const orphan = await scene.generateKey(user);
    expect(await scene.fixture.clean()).not.toHaveProperty('ownerlessKeys');
    const commit = scene.fixture.store.commit.bind(scene.fixture.store);
    await cluster.users.restoreUsers(users, [], async (part) => void (await commit(part)));

    const check = await cluster.check(false);
    const reference = getReference(orphan);
    const named = { key: orphan.id, reference, label: 'key', owner: user.username };
    expect(check).toMatchObject({ clean: true, ownerlessKeys: [named] });
    expect(formatCheck(check, {})).toContain(`without an owner: ${reference} (key)`);

    await scene.addUser(user.username);
    expect(await cluster.check(false)).not.toHaveProperty('ownerlessKeys');
  });

  test('does not name a key whose owner only one HSM lacks', async () => {
    const refuse = () => Promise.reject(new KeyspanError('HsmBusy'));
    interceptNext(scene.cluster.members.slice(2), 'user-create', refuse);
    expect(await refusedWith(scene.addUser('half'))).toBe('KeyspanRefused');
    await scene.generateKey(await scene.logIn({ username: 'half' }));
    expect(await scene.cluster.check(false)).not.toHaveProperty('ownerlessKeys');
  });
});
