import { cpSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Member } from '../../src/cluster/records/member.js';
import { USERS } from '../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../src/cluster/sessions/cluster-session.js';
import { changePassword, createUser, deleteUser } from '../../src/cluster/users/user-changes.js';
import { deadlineIn, type Deadline } from '../../src/core/deadline.js';
import { LIMITS } from '../../src/core/limits.js';
import { CKO } from '../../src/core/pkcs11.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { ClusterFixture } from '../support/cluster/cluster-fixture.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import {
  readObjectClass,
  exchangeValue,
  flip,
  objectFiles,
  tokenFolder,
  truncate,
} from '../support/hsm/object-files.js';
import { refused } from '../support/refusal.js';
import { sample } from '../support/sample.js';

const PASSWORD = 'password-1';
const soon = (): Deadline => deadlineIn(LIMITS.request_timeout_ms);
const cryptoUser = (username: string) => ({ username, role: 'crypto-user' }) as const;

let fixture: ClusterFixture;
let admin: ClusterSession;

const member = (at: number): Member => fixture.cluster.members[at] ?? expect.unreachable();
const hsmDirectory = ({ id }: Member): string => join(fixture.home.hsms, id);
const filesOfClass = (hsm: Member, objectClass: number): string[] =>
  objectFiles(hsmDirectory(hsm)).filter((path) => readObjectClass(path) === objectClass);
const create = (name: string): Promise<void> =>
  createUser(admin, { ...cryptoUser(name), password: PASSWORD });
const userNames = async (hsm: Member): Promise<string[]> =>
  (await hsm.ask('user-list', {}, soon())).users.map(({ username }) => username).sort();

async function startCluster(hsms: number): Promise<void> {
  fixture = await ClusterFixture.start(hsms, { repairsPeriodically: false });
  const { cluster, secrets } = fixture;
  admin = await cluster.login(USERS.admin, await secrets.getPassword(cluster.id, USERS.admin));
  await fixture.makeKeyEverywhere();
}

async function stop({ id, supervisor }: Member): Promise<void> {
  await fixture.cluster.setIntent(id, 'stop');
  await eventually(async () => (supervisor.pid ? undefined : true), `${id} has exited`);
}

async function start(hsm: Member, what = 'its start'): Promise<void> {
  await fixture.cluster.setIntent(hsm.id, 'run');
  await eventually(
    async () => hsm.channel ?? hsm.supervisor.reason,
    `the HSM is active after ${what}`,
  );
  expect(hsm.supervisor.reason, what).toBeUndefined();
}

async function whileStopped(hsm: Member, work: () => unknown, what?: string): Promise<void> {
  await stop(hsm);
  await work();
  await start(hsm, what);
}

/** The files that a change adds to an HSM's token. */
async function filesAddedBy(hsm: Member, change: () => Promise<unknown>): Promise<string[]> {
  const before = new Set(objectFiles(hsmDirectory(hsm)));
  await change();
  return objectFiles(hsmDirectory(hsm)).filter((path) => !before.has(path));
}

/** Creates a user, and returns the file of its record, which is larger than that of the stamp. */
async function createWithFile(hsm: Member, name: string): Promise<string> {
  const added = await filesAddedBy(hsm, () => create(name));
  return added.sort((a, b) => statSync(b).size - statSync(a).size)[0] ?? expect.unreachable();
}

/** Object files keep their structure, so that only their content shows the damage. */
function corrupt(path: string): void {
  if (basename(path).startsWith('token.')) flip(path, 0.6);
  else if (basename(path) === 'generation') writeFileSync(path, 'junk');
  else exchangeValue(path);
}

describe('a token of a cluster with two HSMs', () => {
  beforeAll(async () => {
    await startCluster(2);
    await fillToken();
  });
  afterAll(() => fixture?.[Symbol.asyncDispose]());

  test.each(['removed', 'corrupted'])(
    'is repaired whichever file is %s, and the other HSM can be replaced',
    async (how) => {
      const hsm = member(0);
      const expected = await readContents(hsm);
      const sound = join(fixture.home.root, how);
      await stop(hsm);
      const folder = tokenFolder(hsmDirectory(hsm));
      cpSync(folder, sound, { recursive: true });
      // lock files are empty
      const names = readdirSync(sound).filter((name) => !name.endsWith('.lock'));
      expect(names.length).toBeGreaterThan(20);
      for (const name of sample(names, 8)) {
        const what = `${name} (${statSync(join(sound, name)).size} bytes)`;
        const damage = (): void => {
          rmSync(folder, { recursive: true });
          cpSync(sound, folder, { recursive: true });
          (how === 'removed' ? rmSync : corrupt)(join(folder, name));
        };
        await whileStopped(hsm, damage, what);
        expect(await readContents(hsm), what).toEqual(expected);
        const replacement = await fixture.cluster.membership.replace(member(1).id);
        expect(await readContents(replacement), what).toEqual(expected);
        expect(await fixture.cluster.check(false), what).toMatchObject({
          clean: true,
          underReplicated: 0,
        });
      }
    },
    300_000,
  );

  /** Adds the kinds of records that a new token lacks. */
  async function fillToken(): Promise<void> {
    const { cluster } = fixture;
    await cluster.makeClusterKey('P-256');
    await createUser(admin, { username: 'second', role: 'admin', password: PASSWORD });
    await admin.runOnEach('quorum-set', { service: 'quorum', value: 2 });
    expect(await member(0).ask('quorum-values', {}, soon())).toMatchObject({ quorum: 2 });
    await cluster.check(true);
  }

  async function readContents(hsm: Member): Promise<unknown> {
    const { items } = await hsm.ask('inventory', { after: '', limit: 100 }, soon());
    return {
      users: await userNames(hsm),
      quorum: await hsm.ask('quorum-values', {}, soon()),
      keys: items.map(({ id, proof }) => `${id} ${Buffer.from(proof).toString('hex')}`).sort(),
    };
  }

  test('is reported and repaired when it is damaged while its HSM runs', async () => {
    const hsm = member(0);
    const user = await createWithFile(hsm, 'alice');
    const folder = tokenFolder(hsmDirectory(hsm));
    const damages: (() => unknown)[] = [
      () => rmSync(user),
      async () => (await filesAddedBy(hsm, () => fixture.makeKeyEverywhere())).forEach(corrupt),
      () => filesOfClass(hsm, CKO.SECRET_KEY).forEach((path) => truncate(path, 0.5)),
      () => corrupt(join(folder, 'token.object')),
      () => objectFiles(hsmDirectory(hsm)).forEach((path) => rmSync(path)),
    ];
    for (const damage of damages) {
      await damage();
      const { clean, hsms } = await fixture.cluster.check(false);
      expect([clean, ...hsms.map((one) => 'tokenDamage' in one)]).toEqual([false, true, false]);
      expect(await fixture.cluster.check(true)).toMatchObject({ clean: true, underReplicated: 0 });
      expect(await readContents(hsm)).toEqual(await readContents(member(1)));
    }
  });

  test('is repaired when its HSM stops in good order after the damage', async () => {
    rmSync(await createWithFile(member(0), 'bob'));
    await whileStopped(member(0), () => undefined);
    expect(await userNames(member(0))).toContain('bob');
  });

  test('waits for another HSM when it has lost its masking keys', async () => {
    const [hsm, other] = [member(0), member(1)];
    await Promise.all([stop(hsm), stop(other)]);
    filesOfClass(hsm, CKO.SECRET_KEY).forEach(corrupt);
    await fixture.cluster.setIntent(hsm.id, 'run');
    const reason = await eventually(async () => hsm.supervisor.reason, 'the HSM fails');
    expect(reason).toMatch(/no other HSM can repair it: its masking keys are lost or damaged/);
    await start(other);
    await fixture.clean();
  });

  test('gets its users from the other HSM if the store has none, as in older homes', async () => {
    const { cluster, store } = fixture;
    const file = await createWithFile(member(0), 'carol');
    const key = KEYSPACE.userTable(cluster.id);
    await store.commit({ compares: [], writes: [{ op: 'delete', key }] });
    await whileStopped(member(0), () => rmSync(file));
    expect(await userNames(member(0))).toContain('carol');
    await cluster.check(true);
    expect(await store.get(key)).toBeDefined();
  });

  test('does not get back a deleted user whose deletion the store lacks', async () => {
    await create('dave');
    const password = await fixture.secrets.getPassword(fixture.cluster.id, USERS.admin);
    const { channel = expect.unreachable(), epoch } = member(0);
    const { session } = await Member.login(channel, { username: USERS.admin, password }, soon());
    const fields = cryptoUser('dave');
    await channel.request({ operation: 'user-delete', fields, session, epoch, deadline: soon() });
    await fixture.cluster.check(true);
    expect(await userNames(member(0))).not.toContain('dave');
    await deleteUser(admin, fields);
  });

  test('gets back a locked user with its lock', async () => {
    await create('erin');
    const [file = ''] = await filesAddedBy(member(0), async () => {
      for (let count = 0; count < LIMITS.hsm_login_failures_max; count += 1) {
        await expect(fixture.cluster.login('erin', 'a wrong password')).rejects.toThrow(
          refused('HsmCredentialsRefused'),
        );
      }
    }).then((added) => added.sort((a, b) => statSync(b).size - statSync(a).size));
    await whileStopped(member(0), () => rmSync(file));
    const { users } = await member(0).ask('user-list', {}, soon());
    expect(users).toContainEqual({ ...cryptoUser('erin'), locked: true });
  });

  test('keeps missed changes missed, and the only HSM that has them cannot leave', async () => {
    const { cluster } = fixture;
    const [hsm, other] = [member(0), member(1)];
    await whileStopped(hsm, () => create('frank'));
    await whileStopped(hsm, () => objectFiles(hsmDirectory(hsm)).forEach((path) => rmSync(path)));
    expect(await cluster.check(true)).toMatchObject({ clean: true });
    expect(await userNames(hsm)).toEqual((await userNames(other)).filter((one) => one !== 'frank'));
    expect(cluster.users.missedBy('frank')).toEqual([hsm.id]);
    await expect(cluster.membership.remove(other.id)).rejects.toThrow(/lack these users.*frank/);
    await create('frank');
  });

  test('gets a user whom the HSM that provided the stored users had missed', async () => {
    const [hsm, other] = [member(0), member(1)];
    await create('fred');
    await stop(other);
    const file = await createWithFile(hsm, 'grace');
    await start(other);
    const newPassword = { ...cryptoUser('fred'), password: 'password-2' };
    await whileStopped(hsm, async () => {
      await changePassword(admin, newPassword);
      rmSync(file);
    });
    expect(await userNames(hsm)).toContain('grace');
    // the other tests expect both HSMs to agree
    await create('grace');
    await changePassword(admin, newPassword);
  });
});

describe('a token of a cluster with one HSM', () => {
  beforeEach(() => startCluster(1));
  afterEach(() => fixture?.[Symbol.asyncDispose]());

  test('gets its users and certificates from the store', async () => {
    const hsm = member(0);
    const expected = await userNames(hsm);
    await whileStopped(hsm, () => filesOfClass(hsm, CKO.DATA).forEach((path) => rmSync(path)));
    expect(await userNames(hsm)).toEqual(expected);
    await fixture.makeKey();
  });

  test('is not restarted, and hands over what it has in memory', async () => {
    const { cluster } = fixture;
    const hsm = member(0);
    const { pid } = hsm.supervisor;
    filesOfClass(hsm, CKO.SECRET_KEY).forEach(corrupt);
    expect(await cluster.check(true)).toMatchObject({ clean: false });
    expect(hsm.supervisor.pid).toBe(pid);
    await cluster.membership.add();
    expect(await cluster.check(true)).toMatchObject({ clean: true, live: 1, underReplicated: 0 });
  });

  test('is passed over as the source of a join when it has lost its masking keys', async () => {
    const { cluster } = fixture;
    await cluster.membership.add();
    filesOfClass(member(0), CKO.SECRET_KEY).forEach((path) => rmSync(path));
    const added = await cluster.membership.add();
    expect(await userNames(added)).toEqual(await userNames(member(1)));
    expect(await cluster.check(true)).toMatchObject({ clean: true, live: 1, underReplicated: 0 });
  });
});
