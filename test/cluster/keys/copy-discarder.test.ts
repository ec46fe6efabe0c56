// Many keys are deleted in one commit, as by a snapshot restore.
import { readdirSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { KeyRestore } from '../../../src/cluster/control-plane/key-restore.js';
import { StoreAge } from '../../../src/cluster/keys/store-age.js';
import type { Member } from '../../../src/cluster/records/member.js';
import { joinParts } from '../../../src/core/commit.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { copyKeys } from '../../../src/operator/snapshots/saved-cluster.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { HoldPoint } from '../../support/faults/hold-point.js';
import { refused } from '../../support/refusal.js';

/** a key object and a sealed key */
const KINDS = [SYMMETRIC, { spec: 'HMAC_256', purpose: 'mac' }] as const;

let fixture: ClusterFixture;
beforeAll(async () => {
  fixture = await ClusterFixture.start(2, { repairsPeriodically: false });
});
afterAll(() => fixture?.[Symbol.asyncDispose]());
afterEach(() => void vi.restoreAllMocks());

const soon = (): number => deadlineIn(30_000);
const listObjectFiles = (): string[] =>
  readdirSync(fixture.home.hsms, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.object'),
  );

async function createKeys(): Promise<HsmKeyId[]> {
  const ids: HsmKeyId[] = [];
  for (const kind of [...KINDS, ...KINDS, ...KINDS]) {
    const key = await fixture.cluster.vault.createKey(kind, { requestId: 'key', deadline: soon() });
    await fixture.store.commit(key.part);
    key.committed();
    ids.push(key.id);
  }
  await fixture.clean();
  return ids;
}

/** Also returns a function that lists which of the keys' files are left. */
async function createKeysWithFiles() {
  const earlier = new Set(listObjectFiles());
  const ids = await createKeys();
  const files = listObjectFiles().filter((file) => !earlier.has(file));
  expect(files).toHaveLength(2 * ids.length);
  return { ids, listLeft: () => listObjectFiles().filter((file) => files.includes(file)) };
}

async function deleteKeys(ids: readonly HsmKeyId[]): Promise<void> {
  const { ledger } = fixture.cluster;
  await ledger.reached(
    await fixture.store.commit(joinParts(...ids.map((id) => ledger.tombstone(id)))),
  );
}

/** Holds back the first HSM's answers to an operation. */
function holdAnswers(operation: 'discard' | 'insert') {
  const [member] = fixture.cluster.members;
  const ask = member.ask.bind(member);
  const held = { count: 0, release: (): void => undefined };
  const released = new Promise<void>((resolve) => {
    held.release = resolve;
  });
  onTestFinished(held.release);
  vi.spyOn(member, 'ask').mockImplementation((name, fields, deadline) => {
    if (name !== operation) return ask(name, fields, deadline);
    held.count += 1;
    return ask(name, fields, deadline).finally(() => released);
  });
  return held;
}

async function expectUnusable(member: Member, ids: readonly HsmKeyId[]): Promise<void> {
  for (const keyId of ids) {
    await expect(member.ask('extract', { keyId }, soon())).rejects.toThrow(
      refused('HsmKeyNotFound'),
    );
  }
}

test('deleted keys are unusable at once, but a request waits for only one deletion', async () => {
  const ids = await createKeys();
  const held = holdAnswers('discard');
  await deleteKeys(ids);
  for (const member of fixture.cluster.members) await expectUnusable(member, ids);
  expect(held.count).toBe(1);
});

test.each(['check', 'repair'] as const)('a %s ends after the copies are destroyed', async (how) => {
  const { ids, listLeft } = await createKeysWithFiles();
  await deleteKeys(ids);
  await (how === 'check' ? fixture.cluster.check(false) : fixture.cluster.repair());
  expect(ids.filter((id) => fixture.cluster.ledger.get(id))).toEqual([]);
  expect(listLeft()).toEqual([]);
});

test('a delayed deletion survives the crash of an HSM', async () => {
  const { cluster } = fixture;
  const { ids, listLeft } = await createKeysWithFiles();
  const held = holdAnswers('discard');
  await deleteKeys(ids);
  const [, member] = cluster.members;
  const { boot } = member;
  await expectUnusable(member, ids);
  cluster.crash(member.id);
  await expect.poll(() => member.channel && member.boot !== boot, { timeout: 30_000 }).toBe(true);
  await expectUnusable(member, ids);
  held.release();
  await fixture.clean();
  expect(listLeft()).toEqual([]);
});

test('a delayed deletion spares a key that has been restored', async () => {
  const { cluster } = fixture;
  const ids = await createKeys();
  const live = await Promise.all(ids.map((id) => cluster.ledger.liveEntry(id)));
  const { keys } = await copyKeys(cluster, new Map(live.map((key) => [key.id, key])), new Map());
  const held = holdAnswers('discard');
  await deleteKeys(ids);
  using restore = new KeyRestore(cluster, keys);
  await restore.prepare(ids);
  await fixture.store.commit(joinParts(...ids.map((id) => restore.part(id))));
  for (const id of ids) restore.committed(id);
  held.release();
  expect(await cluster.check(false)).toMatchObject({ clean: true });
  expect(held.count).toBe(1);
});

test.each([1, 2, 5])('the queue stops if the store turns out old during turn %i', async (turn) => {
  const { cluster } = fixture;
  const { ids, listLeft } = await createKeysWithFiles();
  const held = new HoldPoint();
  const [member] = cluster.members;
  const ask = member.ask.bind(member);
  let count = 0;
  vi.spyOn(member, 'ask').mockImplementation(async (...asked) => {
    if (asked[0] === 'discard' && ++count === turn) await held.wait();
    return await ask(...asked);
  });
  await deleteKeys(ids);
  await held.reached;
  const isBehind = vi.spyOn(StoreAge.prototype, 'isBehind', 'get').mockReturnValue(true);
  held.release();
  await cluster.waitForDiscards();
  // nor does a repair take the queue up again
  await cluster.repair();
  const waiting = ids.length - turn;
  expect(ids.filter((id) => cluster.ledger.get(id))).toHaveLength(waiting);
  expect(listLeft()).toHaveLength(2 * waiting);

  isBehind.mockRestore();
  await cluster.repair();
  expect(listLeft()).toEqual([]);
});

test('a repair copies one key at a time to an HSM in service', async () => {
  const { cluster } = fixture;
  const [member, source] = cluster.members;
  const ids = await createKeys();
  for (const keyId of ids) await member.ask('discard', { keyId }, soon());
  const held = holdAnswers('insert');
  const repair = cluster.repair();
  await expect.poll(() => held.count, { timeout: 30_000 }).toBeGreaterThan(0);
  // any other key that was requested from the source has arrived after this
  await source.ask('info', {}, soon());
  expect(held.count).toBe(1);
  held.release();
  await repair;
  expect(held.count).toBe(ids.length);
});

test('a key that a full store could not abandon is abandoned by the next repair', async () => {
  const { cluster, store } = fixture;
  const key = await cluster.vault.createKey(SYMMETRIC, { requestId: 'key', deadline: soon() });
  const commit = vi.spyOn(store, 'commit').mockRejectedValueOnce(new Error('the disk is full'));
  key.abandon();
  await expect.poll(() => commit.mock.settledResults[0]?.type).toBe('rejected');
  expect(cluster.ledger.get(key.id)?.state).toBe('intent');
  expect(await cluster.check(true)).toMatchObject({ intents: 0, clean: true });
  expect(cluster.ledger.get(key.id)).toBeUndefined();
  for (const member of cluster.members) await expectUnusable(member, [key.id]);
});
