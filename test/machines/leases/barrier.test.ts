import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { deadlineIn, pause } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { Barrier } from '../../../src/machines/leases/barrier.js';
import { Term } from '../../../src/machines/leases/term.js';
import { MACHINE, MACHINE_ID, PRESENCE } from '../../../src/machines/records/records.js';
import { Roster } from '../../../src/machines/records/roster.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';

const CHANGE = { compares: [], writes: [{ op: 'put', key: 'k', value: Buffer.of(1) }] } as const;

/** A leader whose lease the test controls, and a follower whose answers it gives. */
async function open(leaseMs = 60_000) {
  const store = await MemoryStore.open();
  const put = (key: string, value: Uint8Array) =>
    store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
  const record = { id: 'f', name: 'f', zone: 'b', isFirst: false, needsHsm: false };
  await put(KEYSPACE.machineRecord('f'), MACHINE.encode(record));
  const presence = {
    host: '127.0.0.1',
    port: 1,
    version: '1',
    network: 'n',
    leaseMs,
    settings: {},
  };
  await put(KEYSPACE.machinePresence('f'), PRESENCE.encode(presence));
  const elect = (machine: string) => put(KEYSPACE.machineLeader, MACHINE_ID.encode({ machine }));
  const lost = new AbortController().signal;
  const session = {
    id: '',
    lost,
    validUntil: deadlineIn(600_000),
    [Symbol.asyncDispose]: async () => {},
  };
  const term = await Term.begin(store, session, await elect('l'));
  const roster = await Roster.open(store);
  const call = vi.fn();
  onTestFinished(async () => {
    term.ending.abort();
    await store[Symbol.asyncDispose]();
  });
  return { store, session, term, elect, call, barrier: new Barrier(term, roster, { call }) };
}

const isPending = async (work: Promise<unknown>): Promise<boolean> =>
  await Promise.race([work.then(() => false), pause(50).then(() => true)]);

describe('a term', () => {
  test.each([
    ['writes', LIMITS.store_commit_writes_max, 1],
    ['bytes', Math.floor(LIMITS.store_commit_max_bytes / 65_000), 64_000],
  ])("keeps the store's limit on a commit's %s", async (_limit, count, bytes) => {
    const { term } = await open();
    const commit = (length: number) => {
      const put = { op: 'put', value: Buffer.alloc(bytes) } as const;
      const writes = Array.from({ length }, (_, at) => ({ ...put, key: `k${at}` }));
      return term.store.commit({ compares: [], writes });
    };
    await commit(count);
    await expect(commit(count + 1)).rejects.toMatchObject({ code: 'StoreTooLarge' });
  });

  test('commits nothing once another leader is elected, even if its lease looks valid', async () => {
    const { store, term, elect } = await open();
    await elect('other');
    await expect(term.store.commit(CHANGE)).rejects.toMatchObject({ code: 'StoreFenced' });
    expect(await store.get('k')).toBeUndefined();
    expect(term.ending.signal.aborted).toBe(true);
  });

  test('does not come back when its lease is renewed late', async () => {
    const { session, term, call, barrier } = await open();
    call.mockResolvedValue(undefined);
    session.validUntil = 0;
    await expect(barrier.pass()).rejects.toMatchObject({ code: 'StoreFenced' });
    session.validUntil = deadlineIn(600_000);
    await expect(term.store.commit(CHANGE)).rejects.toMatchObject({ code: 'StoreFenced' });
    await expect(term.store.range('k')).rejects.toMatchObject({ code: 'StoreFenced' });
  });

  test("leaves its successor's key alone when it resigns", async () => {
    const { store, term, elect } = await open();
    const next = await elect('other');
    await term.resign();
    expect((await store.get(KEYSPACE.machineLeader))?.modRevision).toBe(next);
  });
});

describe('the barrier', () => {
  test('waits for a follower to reach a commit that has not returned yet, and only once', async () => {
    const { term, call, barrier } = await open();
    let answer = (): void => undefined;
    call.mockReturnValue(new Promise<void>((resolve) => (answer = resolve)));
    const commit = term.store.commit(CHANGE);
    const passing = barrier.pass();
    expect(await isPending(passing)).toBe(true);
    answer();
    await passing;
    await barrier.pass();
    expect(call.mock.calls.map(([, , revision]) => revision)).toEqual([await commit]);
  });

  test("waits until a silent follower's lease is gone", async () => {
    const { store, call, barrier } = await open();
    call.mockRejectedValue(new Error('cut off'));
    const passing = barrier.pass();
    expect(await isPending(passing)).toBe(true);
    const key = KEYSPACE.machinePresence('f');
    await store.commit({ compares: [], writes: [{ op: 'delete', key }] });
    await passing;
  });

  test('waits for one lease for a follower that reaches only etcd', async () => {
    const { call, barrier } = await open(300);
    call.mockRejectedValue(new Error('cut off'));
    const lease = deadlineIn(300);
    await barrier.pass();
    expect(deadlineIn(0)).toBeGreaterThanOrEqual(lease);
  });
});
