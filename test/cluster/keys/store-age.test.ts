import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { newHsmId, type HsmId } from '../../../src/core/ids.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import type { Member } from '../../../src/cluster/records/member.js';
import { StoreAge } from '../../../src/cluster/keys/store-age.js';
import { Term } from '../../../src/machines/leases/term.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { silentLog } from '../../support/silent-log.js';

/** A fake token that remembers the watermarks sent to it, as an HSM does. */
class RememberingToken {
  readonly id: HsmId = newHsmId();
  store: string | null = null;
  stamp = 0;
  recordStamp = 0;

  async ask(_operation: string, fields: { note?: { store: string; stamp: number } }) {
    const { note } = fields;
    if (note && (note.store !== this.store || note.stamp > this.stamp)) Object.assign(this, note);
    const { store, stamp, recordStamp } = this;
    return { store, stamp, recordStamp };
  }

  async request({ operation, fields }: { operation: string; fields: object }) {
    return await this.ask(operation, fields);
  }
}

let store: MemoryStore;
let adoption: number;
let age: StoreAge;
let token: RememberingToken;
const member = (): Member => token as unknown as Member;

const compare = (): Promise<void> => {
  const channel = token as unknown as Channel;
  return age.compare(token.id, { channel, session: 1, role: 'appliance-user' });
};

/** Simulates a restart of the daemon. */
function restart(openedAt = 0): StoreAge {
  Object.assign(store, { openedAt });
  age = new StoreAge({ store, record: () => ({ adoption }) as ClusterRecord, log: silentLog() });
  return age;
}

/** Simulates the operator adopting the store. */
function adopt(): void {
  adoption = age.nextAdoption();
  age.adopted();
}

beforeEach(() => {
  store = new MemoryStore();
  adoption = 0;
  token = new RememberingToken();
  restart();
});
afterEach(() => store[Symbol.asyncDispose]());

const write = (key: string): Promise<number> =>
  store.commit({ compares: [], writes: [{ op: 'put', key, value: Buffer.from('x') }] });

test('a store is current if no token has a higher watermark', async () => {
  await compare();
  expect(age.isBehind).toBe(false);
  await write('a');
  await age.note(member());
  expect(token).toMatchObject({ store: store.id, stamp: age.watermarkAt(1) });
  // restart the HSM's process, and then the daemon
  await compare();
  expect(age.isBehind).toBe(false);
  restart(1);
  await compare();
  expect(age.isBehind).toBe(false);
});

test('writes during startup do not hide that the store lacks a change', async () => {
  Object.assign(token, { store: store.id, stamp: age.watermarkAt(2) });
  restart(1);
  for (const key of ['a', 'b', 'c']) await write(key);
  await compare();
  expect(age.isBehind).toBe(true);
});

test("a key's record may be one commit ahead, after a daemon was killed", async () => {
  restart(5);
  token.recordStamp = age.watermarkAt(6);
  await compare();
  expect(age.isBehind).toBe(false);
  restart(5);
  token.recordStamp = age.watermarkAt(7);
  await compare();
  expect(age.isBehind).toBe(true);
});

test('a store is behind a token with a higher watermark', async () => {
  await write('a');
  Object.assign(token, { store: store.id, stamp: age.watermarkAt(2) });
  await compare();
  expect(age.isBehind).toBe(true);
  // and such a store does not update the token's watermark
  await write('b');
  await write('c');
  await age.note(member());
  expect(token.stamp).toBe(age.watermarkAt(2));
});

test('writes and a restart do not hide that a store is old', async () => {
  Object.assign(token, { store: store.id, stamp: age.watermarkAt(1) });
  await compare();
  restart(await write('a'));
  await compare();
  expect(age.isBehind).toBe(true);
});

test('an old store is recognized on a full disk', async () => {
  store.commit = () => Promise.reject(new Error('the disk is full'));
  token.stamp = age.watermarkAt(1);
  await compare();
  expect(age.isBehind).toBe(true);
});

test('a different store is always behind', async () => {
  for (const key of ['a', 'b', 'c']) await write(key);
  Object.assign(token, { store: 'another', stamp: 0 });
  await compare();
  expect(age.isBehind).toBe(true);
});

test('an adopted store is ahead of all tokens, even after a restart', async () => {
  Object.assign(token, { store: store.id, stamp: age.watermarkAt(1_000) });
  await compare();
  adopt();
  expect(age.isBehind).toBe(false);
  restart();
  await compare();
  expect(age.isBehind).toBe(false);
  await age.note(member());
  // the only commit is the note that the store was old
  expect(token.stamp).toBe(age.watermarkAt(1));
});

test('an old copy is detected again after an adoption', async () => {
  Object.assign(token, { store: store.id, stamp: age.watermarkAt(1_000) });
  await compare();
  adopt();
  for (const key of ['a', 'b', 'c']) await write(key);
  await age.note(member());
  // a copy from before the adoption
  await store[Symbol.asyncDispose]();
  store = new MemoryStore();
  token.store = store.id;
  adoption = 0;
  restart();
  await compare();
  expect(age.isBehind).toBe(true);
  adopt();
  restart();
  await compare();
  expect(age.isBehind).toBe(false);
});

test('the next adoption follows the last one that a token or a backup has seen', async () => {
  adoption = 2;
  token.stamp = age.watermarkAt(7);
  adoption = 4;
  const inBackup = age.watermarkAt(7);
  adoption = 0;
  await compare();
  expect(age.nextAdoption()).toBe(3);
  expect(age.nextAdoption(inBackup)).toBe(5);
});

test('a repair waits for starting HSMs, but not forever', async () => {
  const other = new RememberingToken();
  age.expect([token.id, other.id]);
  let isSettled = false;
  const settled = age.settled().then(() => (isSettled = true));
  await compare();
  await setImmediate();
  expect(isSettled).toBe(false);
  token = other;
  await compare();
  await settled;
  // an HSM that never reports
  age.expect([newHsmId()]);
  await age.settled();
  await age.settled();
});

describe.each([0, 1, 2])('if only HSM %i of three', (odd) => {
  /** The store was opened at revision 1, and has had four commits since. */
  async function compareThree(changes: Partial<RememberingToken>): Promise<void> {
    restart(1);
    for (const key of ['a', 'b', 'c', 'd', 'e']) await write(key);
    for (const at of [0, 1, 2]) {
      token = new RememberingToken();
      Object.assign(token, { store: store.id, stamp: 1 }, at === odd && changes);
      await compare();
    }
  }

  test.each([
    [{ stamp: 0 }, false],
    [{ stamp: 2 }, true],
    [{ stamp: 6 }, true],
    [{ recordStamp: 2 }, false],
    [{ recordStamp: 3 }, true],
    [{ store: null }, false],
    [{ store: 'another' }, true],
  ])('has %j, the store is behind: %s', async (changes, isBehind) => {
    await compareThree(changes);
    expect(age.isBehind).toBe(isBehind);
  });

  test.each(['stamp', 'recordStamp'])(
    'has an adoption in its %s, the next follows it',
    async (field) => {
      adoption = 2;
      const stamp = age.watermarkAt(1);
      adoption = 0;
      await compareThree({ [field]: stamp });
      expect(age.nextAdoption()).toBe(3);
    },
  );
});

describe('with several machines', () => {
  /** Elects a leader after some writes that are no leader's, such as those of leases. */
  async function elect(): Promise<Term> {
    for (let count = 0; count < 20; count += 1) await write('presence');
    Object.assign(store, { isShared: true });
    const number = await write(KEYSPACE.machineLeader);
    const endless = { lost: new AbortController().signal, validUntil: Infinity };
    const term = await Term.begin(store, endless as never, number);
    onTestFinished(() => term.ending.abort());
    const record = () => ({ id: 'cluster-a', adoption }) as ClusterRecord;
    age = new StoreAge({ store: term.store, record, log: silentLog() });
    await compare();
    return term;
  }

  const change = ({ store: fenced }: Term) =>
    fenced.commit({ compares: [], writes: [{ op: 'put', key: 'a', value: Buffer.of(1) }] });

  test("writes that are no leader's raise no false alarm", async () => {
    await change(await elect());
    token.recordStamp = age.watermarkAt((await write('foreign')) + 1);
    await age.note(member());
    await elect();
    expect(age.isBehind).toBe(false);
  });

  test('they do not hide an old copy either, and nor does a change of leader', async () => {
    await change(await elect());
    await age.note(member());
    // the token has seen two more commits than the copy has
    token.stamp += 2;
    const first = await elect();
    expect(age.isBehind).toBe(true);
    await change(first);
    const second = await elect();
    expect(age.isBehind).toBe(true);
    adopt();
    await change(second);
    await elect();
    expect(age.isBehind).toBe(false);
  });

  test('a copy that lacks a single commit is old', async () => {
    const term = await elect();
    token.stamp = age.watermarkAt((await change(term)) + 1);
    await elect();
    expect(age.isBehind).toBe(true);
  });
});
