// Other workers go on while a snapshot is restored. A dead test's restore must not undo their work.
import { randomBytes, randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { listUserNames } from '../../../src/cluster/backups/backup-gains.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { ownIdentity } from '../../../src/core/processes/process-identity.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { StateMirror } from '../../../src/store/state-image.js';
import { waitForAllCaches } from '../../../src/store/watch-cache.js';
import { PendingRestores } from '../../../src/verdicts/recorder/pending-restores.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { newCall } from '../../support/cluster/parts-fixture.js';
import { openSnapshots } from '../../support/cluster/snapshot-services.js';
import { HoldPoint } from '../../support/faults/hold-point.js';
import { refused } from '../../support/refusal.js';

interface Change {
  readonly make: () => Promise<unknown>;
  isInEffect(): Promise<boolean>;
}

const AES = {
  key: { label: 'aes', given: {} },
  fields: { spec: { type: 'aes', length: 32 } },
} as const;

let fixture: ClusterFixture;
let admin: ClusterSession;
let owner: ClusterSession;
beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
  const { cluster, secrets } = fixture;
  const logIn = async (name: string) =>
    await cluster.login(name, await secrets.getPassword(cluster.id, name));
  [admin, owner] = [await logIn(USERS.admin), await logIn(USERS.cryptoUser)];
});
afterAll(() => fixture?.[Symbol.asyncDispose]());
afterEach(() => void vi.restoreAllMocks());

const newRecordKey = (): string => `kms/alias/${randomUUID()}`;
const createKey = () => fixture.cluster.objects.create(owner, 'key-generate', AES, newCall());

async function readRecord(key: string): Promise<string | undefined> {
  const entry = await fixture.store.get(key);
  return entry && Buffer.from(entry.value).toString();
}

/** @param text undefined deletes the record */
function writeRecord(key: string, text: string | undefined): Promise<number> {
  const write = text ? { op: 'put', key, value: Buffer.from(text) } : { op: 'delete', key };
  return fixture.store.commit({ compares: [], writes: [write] });
}

async function prepareRecordChange(from?: string, to?: string): Promise<Change> {
  const key = newRecordKey();
  if (from) await writeRecord(key, from);
  return {
    make: () => writeRecord(key, to),
    isInEffect: async () => (await readRecord(key)) === to,
  };
}

async function isLive(id: string): Promise<boolean> {
  const { ledger } = fixture.cluster;
  await ledger.refresh();
  return ledger.get(id)?.state === 'live';
}

/** Each function runs before the snapshot is taken. */
const CHANGES: Record<string, () => Promise<Change>> = {
  'a new record': () => prepareRecordChange(undefined, 'new'),
  'a changed record': () => prepareRecordChange('old', 'new'),
  'a deleted record': () => prepareRecordChange('old', undefined),
  'a renamed key': async () => {
    const id = await createKey();
    const { objects } = fixture.cluster;
    const make = () => objects.change(owner, id, { change: { label: 'new' } }, newCall());
    const isInEffect = async () => (await objects.find(owner, [id], newCall()))[0].label === 'new';
    return { make, isInEffect };
  },
  'a deleted key': async () => {
    const id = await createKey();
    const make = () => fixture.cluster.objects.delete(owner, id, newCall());
    return { make, isInEffect: async () => !(await isLive(id)) };
  },
};

async function prepareNewKey(): Promise<Change> {
  let id = '';
  return { make: async () => (id = await createKey()), isInEffect: () => isLive(id) };
}

async function prepareNewUser(): Promise<Change> {
  const username = `u${randomUUID().slice(0, 8)}`;
  return {
    make: () => createUser(admin, { username, role: 'crypto-user', password: 'secret-1' }),
    isInEffect: async () => (await listUserNames(fixture.cluster)).includes(username),
  };
}

/** Takes a snapshot for a test, which then writes a record of its own, and lives or dies. */
async function runTest(fate: 'lives' | 'dies') {
  const { store, cluster } = fixture;
  const guard = new PendingRestores();
  const sealer = new Sealer(new InstallationKey(randomBytes(32)));
  const snapshots = openSnapshots({ store, sealer, guard, clusters: () => [cluster] });
  const { id } = await snapshots.take();
  onTestFinished(async () => {
    snapshots.delete(id);
    await snapshots[Symbol.asyncDispose]();
  });
  const worker = { ...ownIdentity() };
  const steps = [{ restoreSnapshot: id }];
  guard.noteSteps(1, { worker, owner: ownIdentity() }, steps);
  const ownRecord = newRecordKey();
  const revision = await writeRecord(ownRecord, 'own');
  // the guard must hear of the record while the worker is alive
  await waitForAllCaches(store, revision);
  if (fate === 'dies') {
    // as if another process had its pid now
    Object.assign(worker, { startedAt: 'earlier', startedUtc: 'earlier' });
    guard.handOver(1, steps);
  }
  return { ownRecord, restore: () => snapshots.restore(id) };
}

/** A restore reads the store to check the snapshot, to copy keys, and to build its commit. */
function holdRead(nth: number): HoldPoint {
  const held = new HoldPoint();
  const read = Reflect.get(StateMirror.prototype, 'read');
  let count = 0;
  vi.spyOn(StateMirror.prototype, 'read').mockImplementation(async function (prefixes) {
    if (++count === nth) await held.wait();
    return await read.call(this, prefixes);
  });
  return held;
}

function holdCommit(): HoldPoint {
  const held = new HoldPoint();
  const commit = fixture.store.commit.bind(fixture.store);
  vi.spyOn(fixture.store, 'commit').mockImplementation(async (part) => {
    if (part.isBulk) await held.wait();
    return await commit(part);
  });
  return held;
}

async function restoreAround(
  held: HoldPoint,
  restore: () => Promise<unknown>,
  make: Change['make'],
) {
  const restoring = restore();
  await held.reached;
  await make();
  held.release();
  await restoring;
}

const BEFORE_READS = Object.entries(CHANGES)
  .flatMap(([name, prepare]) => [1, 2, 3].map((nth) => [name, nth, prepare] as const))
  // from the third read on, these wait for the restore
  .concat([1, 2].map((nth) => ['a new user', nth, prepareNewUser] as const))
  .concat([1, 2].map((nth) => ['a new key', nth, prepareNewKey] as const));

describe("a dead test's restore", () => {
  test('undoes its work if nothing else has changed', async () => {
    const { ownRecord, restore } = await runTest('dies');
    await restore();
    expect(await readRecord(ownRecord)).toBeUndefined();
  });

  test.each(BEFORE_READS)('is refused for %s before its read %i', async (_, nth, prepare) => {
    const change = await prepare();
    const { ownRecord, restore } = await runTest('dies');
    const restoring = restoreAround(holdRead(nth), restore, change.make);
    await expect(restoring).rejects.toThrow(refused('KeyspanRefused'));
    expect([await change.isInEffect(), await readRecord(ownRecord)]).toEqual([true, 'own']);
  });

  test.each(Object.entries(CHANGES))('keeps %s from just before its commit', async (_, prepare) => {
    const change = await prepare();
    const { ownRecord, restore } = await runTest('dies');
    await restoreAround(holdCommit(), restore, change.make);
    expect([await change.isInEffect(), await readRecord(ownRecord)]).toEqual([true, undefined]);
  });

  test('is refused if a record that it would undo changes just before its commit', async () => {
    const { ownRecord, restore } = await runTest('dies');
    const restoring = restoreAround(holdCommit(), restore, () => writeRecord(ownRecord, 'other'));
    await expect(restoring).rejects.toThrow(refused('KeyspanRefused'));
    expect(await readRecord(ownRecord)).toBe('other');
  });
});

describe("a living test's restore", () => {
  test.each(Object.entries(CHANGES))('undoes %s from before its last read', async (_, prepare) => {
    const change = await prepare();
    const { restore } = await runTest('lives');
    await restoreAround(holdRead(3), restore, change.make);
    expect(await change.isInEffect()).toBe(false);
  });

  test('compares again if a record that it would undo changes just before its commit', async () => {
    const { ownRecord, restore } = await runTest('lives');
    await restoreAround(holdCommit(), restore, () => writeRecord(ownRecord, 'other'));
    expect(await readRecord(ownRecord)).toBeUndefined();
  });
});
