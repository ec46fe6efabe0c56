// The backup behind a closed write gate must have every change, whichever kind was under way.
import { randomBytes, randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import type { OpenedBackup } from '../../src/cluster/backups/restoring.js';
import { restoreEarlierVersions } from '../../src/cluster/control-plane/earlier-versions.js';
import { decodeLedgerEntry, USER_PURPOSE } from '../../src/cluster/keys/key-ledger.js';
import { readMaskedKeys } from '../../src/cluster/keys/masked-copies.js';
import { formatPurpose } from '../../src/cluster/partitions/catalog.js';
import { USERS } from '../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../src/cluster/running-cluster.js';
import type { ClusterSession } from '../../src/cluster/sessions/cluster-session.js';
import { Channel } from '../../src/cluster/supervision/channel.js';
import { changePassword, createUser, deleteUser } from '../../src/cluster/users/user-changes.js';
import { KeyspanError } from '../../src/core/errors.js';
import type { HsmKeyId } from '../../src/core/ids.js';
import type { InstallationSnapshots } from '../../src/operator/snapshots/installation-snapshots.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { InstallationKey, Sealer } from '../../src/store/sealed.js';
import { ClusterFixture } from '../support/cluster/cluster-fixture.js';
import { newCall } from '../support/cluster/parts-fixture.js';
import { openSnapshots } from '../support/cluster/snapshot-services.js';
import { certifyCa } from '../support/cryptography/quick-certificates.js';
import { HoldPoint } from '../support/faults/hold-point.js';
import { refusedWith } from '../support/refusal.js';

type Write = () => Promise<unknown>;

const AES = {
  key: { label: 'aes', given: {} },
  fields: { spec: { type: 'aes', length: 32 } },
} as const;
const refusal = (): KeyspanError => new KeyspanError('HsmWritesLimited');
/** KMS's vault reports the refusal with a code of its own. */
const REFUSED = expect.stringMatching(/^(HsmWritesLimited|VaultUnavailable)$/);

let fixture: ClusterFixture;
let cluster: RunningCluster;
let snapshots: InstallationSnapshots;
let admin: ClusterSession;
let owner: ClusterSession;
beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
  ({ cluster } = fixture);
  const logIn = async (name: string) =>
    await cluster.login(name, await fixture.secrets.getPassword(cluster.id, name));
  [admin, owner] = [await logIn(USERS.admin), await logIn(USERS.cryptoUser)];
  const sealer = new Sealer(new InstallationKey(randomBytes(32)));
  snapshots = openSnapshots({ store: fixture.store, sealer, clusters: () => [cluster] });
});
afterAll(async () => {
  await snapshots?.[Symbol.asyncDispose]();
  await fixture?.[Symbol.asyncDispose]();
});
afterEach(() => void vi.restoreAllMocks());

const createKey = (more = {}): Promise<HsmKeyId> =>
  cluster.objects.create(owner, 'key-generate', { ...AES, ...more }, newCall());
const describeUser = () =>
  ({
    username: `u${randomUUID().slice(0, 8)}`,
    role: 'crypto-user',
    password: 'secret-1',
  }) as const;

async function addUser() {
  const user = describeUser();
  await createUser(admin, user);
  return user;
}

/** A key stands in for the file, because only its place in a token matters here. */
async function prepareEarlierVersion(): Promise<Write> {
  const purpose = formatPurpose(randomBytes(8).toString('hex'), 'a.object', undefined);
  const earlier = await createKey({ purpose });
  const masked = (await readMaskedKeys(cluster.members, [earlier])).get(earlier);
  const backup = { keys: new Map([[earlier, { entry: cluster.ledger.get(earlier), masked }]]) };
  await cluster.objects.delete(owner, earlier, newCall());
  const lost = await createKey({ purpose });
  return () => restoreEarlierVersions(fixture, backup as unknown as OpenedBackup, [lost]);
}

/** Each function creates what its write needs, and returns the write. */
const WRITES: Record<string, () => Promise<Write>> = {
  "KMS's new key": async () => () => fixture.makeKey(),
  "a user's new key": async () => createKey,
  'keeping a session key': async () => {
    const id = await createKey({ fields: { ...AES.fields, isSession: true } });
    return () => cluster.objects.keep(owner, id, newCall());
  },
  'replicating a key': async () => {
    const id = await createKey();
    const exported = await owner.run('key-export', { keyId: id }, newCall(), id);
    await cluster.objects.delete(owner, id, newCall());
    return async () => {
      const call = newCall();
      using claim = cluster.keyUsers.claim(call.deadline);
      await cluster.objects.importKey({ id, purpose: USER_PURPOSE }, exported, claim, call);
    };
  },
  'changing a key': async () => {
    const id = await createKey();
    return () => cluster.objects.change(owner, id, { change: { label: 'new' } }, newCall());
  },
  'deleting a key': async () => {
    const id = await createKey();
    return () => cluster.objects.delete(owner, id, newCall());
  },
  'a new partition': async () => () =>
    cluster.partitions.create({ label: randomUUID().slice(0, 8), soPin: Buffer.from('123456') }),
  'restoring an earlier version of a file': prepareEarlierVersion,
  'a new user': async () => addUser,
  'a new password': async () => {
    const user = await addUser();
    return () => changePassword(admin, { ...user, password: 'secret-2' });
  },
  'deleting a user': async () => {
    const { username, role } = await addUser();
    return () => deleteUser(admin, { username, role });
  },
  'a new trust anchor': async () => {
    for (const { reference } of cluster.mtls.policy.anchors) {
      await admin.runOnEach('mtls-deregister', { reference });
    }
    await cluster.mtls.refresh();
    return () => admin.runOnEach('mtls-register', { certificate: certifyCa('anchor').pem });
  },
  'restoring a snapshot': async () => {
    for (const { id } of snapshots.list()) snapshots.delete(id);
    const [deleted, changed] = [await createKey(), await createKey()];
    const { id } = await snapshots.take();
    await cluster.objects.delete(owner, deleted, newCall());
    await cluster.objects.change(owner, changed, { change: { label: 'new' } }, newCall());
    return () => snapshots.restore(id);
  },
};

/** Reads what a backup would have. All reads begin before this returns. */
async function readContents(): Promise<object> {
  const [{ entries }, table, { users }] = await Promise.all([
    fixture.store.range(KEYSPACE.ledger(cluster.id)),
    fixture.store.get(KEYSPACE.userTable(cluster.id)),
    cluster.members[0].ask('user-list', {}, newCall().deadline),
  ]);
  const live = entries.filter(({ value }) => decodeLedgerEntry(value).state === 'live');
  return {
    keys: live.map(({ key, modRevision }) => `${key} ${modRevision}`),
    users: users.map(({ username }) => username),
    userTable: table?.modRevision,
  };
}

/** Runs `interrupt` before the call with this index, counting commits and requests to the HSM. */
function interruptCall(index: number, interrupt: () => Promise<void>): void {
  let count = 0;
  const intercept = (target: object, method: string): void => {
    const original = target[method];
    vi.spyOn(target, method as never).mockImplementation(function (this: unknown, ...args) {
      const call = () => original.apply(this, args);
      return count++ === index ? interrupt().then(call) : call();
    });
  };
  intercept(fixture.store, 'commit');
  intercept(Channel.prototype, 'request');
}

/** @returns false if the write has ended without making that call */
async function closeGateBeforeCall(write: Write, index: number): Promise<boolean> {
  const before = await readContents();
  const held = new HoldPoint();
  interruptCall(index, () => held.wait());
  const outcome = refusedWith(write());
  const isHeld = await Promise.race([held.reached.then(() => true), outcome.then(() => false)]);
  const prepare = vi.fn(readContents);
  const closed = cluster.gate.whileClosed(refusal, { prepare, commit: () => outcome });
  // a gate that does not wait for the write begins its backup now
  await setImmediate();
  held.release();
  await closed;
  vi.restoreAllMocks();

  const after = await readContents();
  const where = `before call ${index}`;
  expect(await prepare.mock.results[0].value, where).toEqual(after);
  const isChanged = JSON.stringify(after) !== JSON.stringify(before);
  expect(await outcome, where).toEqual(isChanged ? 'done' : REFUSED);
  return isHeld;
}

describe.each(Object.entries(WRITES))('%s', (_, prepareWrite) => {
  async function prepareWhileIdle(): Promise<Write> {
    const write = await prepareWrite();
    await fixture.waitUntilIdle();
    return write;
  }

  test('is in the backup or refused, at whichever step the gate closes', async () => {
    let index = 0;
    while (await closeGateBeforeCall(await prepareWhileIdle(), index)) index += 1;
    expect(index).toBeGreaterThan(0);
  });

  test('is refused behind a closed gate, and succeeds afterwards', async () => {
    const write = await prepareWhileIdle();
    const before = await readContents();
    const commit = vi.fn(async () => undefined);
    await cluster.gate.whileClosed(refusal, { prepare: () => refusedWith(write()), commit });
    expect(commit).toHaveBeenCalledWith(REFUSED);
    expect(await readContents()).toEqual(before);
    await write();
  });

  test('does not hold the gate up after the store has failed it', async () => {
    const write = await prepareWhileIdle();
    const failing = vi.spyOn(fixture.store, 'commit');
    failing.mockRejectedValue(new KeyspanError('StoreFailed'));
    // a change of users succeeds all the same, because every HSM has it
    await refusedWith(write());
    expect(failing).toHaveBeenCalled();
    failing.mockRestore();
    const commit = vi.fn(async () => undefined);
    await cluster.gate.whileClosed(refusal, { prepare: readContents, commit });
    expect(commit).toHaveBeenCalledOnce();
    // the store could not abandon the attempt either
    await cluster.repair();
  });
});
