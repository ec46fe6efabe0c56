// A backup has the cluster's acknowledged state, whichever HSM it is taken from.
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { changePassword, createUser, deleteUser } from '../../../src/cluster/users/user-changes.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { newCall, PartsFixture } from '../../support/cluster/parts-fixture.js';
import { certifyCa } from '../../support/cryptography/quick-certificates.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { drainRequests, holdAnswer } from '../../support/cluster/held-requests.js';
import { HoldPoint } from '../../support/faults/hold-point.js';

const toUser = (username: string, password = 'password-1') =>
  ({ username, role: 'crypto-user', password }) as const;

let fixture: PartsFixture;
let admin: ClusterSession;
let owner: ClusterSession;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
  const { own, secrets } = fixture;
  const logIn = async (name: string) =>
    await own.login(name, await secrets.getPassword(own.id, name));
  [admin, owner] = [await logIn(USERS.admin), await logIn(USERS.cryptoUser)];
  for (const name of ['alice', 'bob']) await createUser(admin, toUser(name));
});
afterAll(() => fixture?.[Symbol.asyncDispose]());
afterEach(() => void vi.restoreAllMocks());

/** Makes a change that the first HSM lacks until the test ends. */
async function changeWithoutFirstHsm(change: () => Promise<unknown>): Promise<void> {
  const { own, store } = fixture;
  const [first] = own.members;
  await own.setIntent(first.id, 'stop');
  await eventually(async () => first.supervisor.pid === undefined || undefined, 'the exit');
  await change();
  await own.setIntent(first.id, 'run');
  await fixture.serving(own, 2);
  onTestFinished(async () => {
    const commit = async (part): Promise<void> => void (await store.commit(part));
    await own.users.restoreUsers(await own.users.save(async (saved) => saved), [], commit);
  });
}

test.each([
  ['a new user', () => createUser(admin, toUser('carol'))],
  ['a deleted user', () => deleteUser(admin, { username: 'alice', role: 'crypto-user' })],
  ['a new password', () => changePassword(admin, toUser('bob', 'password-2'))],
  ['a trust anchor', () => admin.runOnEach('mtls-register', { certificate: certifyCa('ca').pem })],
])("a backup from an HSM that has missed %s has the cluster's users", async (_, change) => {
  const { own, parts } = fixture;
  const [outdated, current] = own.members;
  await changeWithoutFirstHsm(change);
  const { head } = await parts.recovery.ownBackups.open(await parts.jobs.takeFrom(own, outdated));

  const compare = async (earlier: Uint8Array) => {
    const found = await current.ask('users-compare', { earlier }, newCall().deadline);
    return { ...found, kept: new Set(found.kept) };
  };
  const exportUsers = async (member = current) =>
    (await member.ask('users-extract', { stamp: 1 }, newCall().deadline)).sealed;
  const noDifference = await compare(await exportUsers());
  expect(await compare(await exportUsers(outdated))).not.toEqual(noDifference);
  expect(await compare(head.users)).toEqual(noDifference);
});

test('a backup that has read the users holds back a new user, who could create a key', async () => {
  const { own, parts } = fixture;
  const user = { username: 'newcomer', role: 'crypto-user', password: 'secret-1' } as const;
  const held = holdAnswer(own.members, 'backup');
  const backup = parts.jobs.create(own);
  await held.reached;
  const creating = createUser(admin, user);
  await drainRequests(own.members);
  const { users } = await own.members[0].ask('user-list', {}, newCall().deadline);
  held.release();
  await creating;
  expect(users.map(({ username }) => username)).not.toContain(user.username);
  expect((await backup).record.users).not.toContain(user.username);
});

describe('a backup that is reading a key', () => {
  async function backUpDuring(change: (id: HsmKeyId) => Promise<void>) {
    const { own, parts } = fixture;
    const key = { label: 'old', given: {} };
    const fields = { spec: { type: 'aes', length: 32 } } as const;
    const id = await own.objects.create(owner, 'key-generate', { key, fields }, newCall());
    const held = new HoldPoint();
    for (const member of own.members) {
      const ask = member.ask.bind(member);
      vi.spyOn(member, 'ask').mockImplementation(async (...asked) => {
        if (asked[0] === 'backup-keys') await held.wait();
        return await ask(...asked);
      });
    }
    const creating = parts.jobs.create(own);
    await held.reached;
    await change(id);
    held.release();
    const { record, omitted } = await creating;
    return { omitted, saved: (await parts.backups.readKeys(record.id)).get(id) };
  }

  test('has its new record if it is changed meanwhile', async () => {
    const relabel = (id: HsmKeyId) =>
      fixture.own.objects.change(owner, id, { change: { label: 'new' } }, newCall());
    expect(await backUpDuring(relabel)).toMatchObject({
      omitted: [],
      saved: { entry: { revision: 2 } },
    });
  });

  test('does not count it as lost if it is deleted meanwhile', async () => {
    const remove = (id: HsmKeyId) => fixture.own.objects.delete(owner, id, newCall());
    expect(await backUpDuring(remove)).toEqual({ omitted: [], saved: undefined });
  });
});
