import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { USER_PURPOSE } from '../../../src/cluster/keys/key-ledger.js';
import { readMaskedKeys } from '../../../src/cluster/keys/masked-copies.js';
import { Catalog, type ObjectSource } from '../../../src/cluster/objects/catalog.js';
import type { Member } from '../../../src/cluster/records/member.js';
import { readInventory } from '../../../src/cluster/repair/inventory.js';
import { KeyFinder } from '../../../src/cluster/users/user-keys.js';
import { UserObjects } from '../../../src/cluster/users/user-objects.js';
import { newCall } from '../../../src/core/call.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { writeCopy } from '../../../src/hsm/state/write-copy.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { readAllPages } from '../../../src/protocol/hsm/paging.js';
import { encodeFrame } from '../../support/hsm/hsm-frame.js';
import { InProcessHsm } from '../../support/hsm/in-process-hsm.js';
import { refused } from '../../support/refusal.js';

const TINY_FRAME_BYTES = 1_500;
const { frame_size_max_bytes } = LIMITS;
/** the first is a key object of the token, and the second is sealed */
const TYPES = ['aes', 'generic-secret'];
const EVERY_KEY = { attributes: {} };

let hsm: InProcessHsm;
let created = 0;
/** Alice's keys, sorted by reference */
const ids: HsmKeyId[] = [];

async function createKey(type: string) {
  created += 1;
  const keyId = newHsmKeyId();
  const reference = `0x${created.toString(16).padStart(16, '0')}`;
  const key = { keyId, reference, label: type, given: {} };
  const { masked } = await hsm.as('alice', 'key-generate', { key, spec: { type, length: 32 } });
  await hsm.as('alice', 'insert', { masked });
  return { keyId, masked };
}

async function changeKey(keyId: HsmKeyId | undefined, change: object): Promise<void> {
  const { masked } = await hsm.as('alice', 'record-prepare', { keyId, change });
  await hsm.as('app_user', 'record-apply', { masked });
}

beforeAll(async () => {
  hsm = await InProcessHsm.active();
  const { device } = hsm;
  vi.spyOn(device, 'install').mockImplementation(async (key) => writeCopy(device.masking, key));
  while (ids.length < 50) for (const type of TYPES) ids.push((await createKey(type)).keyId);
  for (const id of ids.slice(0, 20)) await changeKey(id, { share: ['bob'] });
  Object.assign(LIMITS, { frame_size_max_bytes: TINY_FRAME_BYTES });
});
afterAll(() => {
  Object.assign(LIMITS, { frame_size_max_bytes });
  hsm?.[Symbol.dispose]();
});

/** Sends requests as a user. It fails if an answer does not fit into a frame. */
const askAs =
  (user: string) =>
  async <Op extends HsmOperation>(operation: Op, fields: unknown) => {
    const result = await hsm.as(user, operation, fields);
    encodeFrame([1, 0, result]);
    return result;
  };
const member = { ask: askAs('app_user') } as unknown as Member;

async function listCopies(recorded = false): Promise<HsmKeyId[]> {
  return (await readInventory(member, { recorded })).map(({ id }) => id).sort();
}

/** Reads all pages of a search, and checks the total on each. */
async function search(user: string, { verbose = true, limit = 1_000, filter = EVERY_KEY } = {}) {
  const totals = new Set<number>();
  const found = await readAllPages(async (after) => {
    const { keys, more, total } = await askAs(user)('key-find', { filter, after, limit, verbose });
    totals.add(total);
    const references = keys.map((key) => ('object' in key ? key.object : key).reference);
    return { items: keys, more, last: references.at(-1) };
  });
  expect([...totals]).toEqual([found.length]);
  return found.map(({ id }) => id);
}

test.each([true, false])('an inventory has each copy once; recorded: %s', async (recorded) => {
  expect(await listCopies(recorded)).toEqual(ids.toSorted());
});

test.each([1, 5, 7])('an inventory keeps to a limit of %i', async (limit) => {
  const copies = await readAllPages(async (after = '') => {
    const page = await askAs('app_user')('inventory', { after, limit });
    expect(page.items.length).toBeLessThanOrEqual(limit);
    return page;
  });
  expect(copies.map(({ id }) => id)).toEqual(ids.toSorted());
});

test('an inventory proves only a few copies for each page', async () => {
  const { hsm_inventory_proofs_max } = LIMITS;
  Object.assign(LIMITS, { hsm_inventory_proofs_max: 2 });
  onTestFinished(() => void Object.assign(LIMITS, { hsm_inventory_proofs_max }));
  const entries = ids.flatMap((id) => hsm.device.member.keyring.get(id) ?? []);
  for (const entry of entries) entry.proof = 'due';
  await askAs('app_user')('inventory', { after: '', limit: 1_000 });
  expect(entries.filter(({ proof }) => proof === 'good')).toHaveLength(2);
  expect(await listCopies()).toEqual(ids.toSorted());
});

test('a backup gets every key that the HSM has', async () => {
  const held = ids.slice(0, 30);
  const keys = await readMaskedKeys([member], [newHsmKeyId(), ...held, newHsmKeyId()]);
  expect([...keys.keys()]).toEqual(held);
});

test.each([{ verbose: true }, { verbose: false }, { limit: 1 }])(
  'a search with %o finds the keys of each user and filter',
  async (options) => {
    const filter = { attributes: { label: 'aes' } };
    expect(await search('alice', options)).toEqual(ids);
    expect(await search('bob', options)).toEqual(ids.slice(0, 20));
    expect(await search('alice', { ...options, filter })).toHaveLength(ids.length / 2);
  },
);

test.each(TYPES)('lists follow each change to a key of the type %s', async (type) => {
  const shared = await search('bob');
  await listCopies();
  const { keyId, masked } = await createKey(type);
  const expectKey = async (isHeld: boolean): Promise<void> => {
    const expected = isHeld ? [...ids, keyId] : ids;
    expect(await search('alice')).toEqual(expected);
    expect(await listCopies()).toEqual(expected.toSorted());
  };
  await expectKey(true);
  await hsm.as('app_user', 'discard', { keyId, withhold: true });
  await expectKey(false);
  await hsm.as('app_user', 'insert', { masked });
  await expectKey(true);
  await changeKey(keyId, { share: ['bob'] });
  expect(await search('bob')).toEqual([...shared, keyId]);
  await changeKey(keyId, { unshare: ['bob'] });
  expect(await search('bob')).toEqual(shared);
  await hsm.as('app_user', 'discard', { keyId });
  await expectKey(false);
});

test('a search does not examine every key for every page', async () => {
  const record = hsm.device.member.keyring.get(ids[0] as HsmKeyId)?.record;
  const readOwner = vi.fn(() => 'alice');
  Object.defineProperty(record, 'owner', { get: readOwner });
  onTestFinished(() => void Object.defineProperty(record, 'owner', { value: 'alice' }));
  await search('alice', { limit: 1 });
  expect(readOwner.mock.calls.length).toBeLessThan(5);
});

test.each(['before', 'after'])('a catalog has all keys created %s its first use', async (when) => {
  const state = {
    ledger: { get: () => ({ state: 'live', purpose: USER_PURPOSE }) },
    missingCopies: { missingKeys: () => new Map(), hsmsWithout: () => undefined },
  };
  const objects = Reflect.construct(UserObjects, [state]) as UserObjects;
  const session = { run: askAs('alice') } as never;
  const source: ObjectSource = (wanted, call) => objects.find(session, wanted, call);
  const catalog = new Catalog();
  if (when === 'after') await catalog.refresh(async () => [], newCall());
  catalog.changed(ids);
  await catalog.refresh(source, newCall());
  expect(ids.filter((id) => !catalog.get(id))).toEqual([]);
});

test('a key is not called inconsistent because the page of one HSM ends before it', async () => {
  const ask = askAs('alice');
  const session = {
    sessionKeys: new Set(),
    runOnEach: (operation: 'key-find', fields: object) =>
      Promise.allSettled([ask(operation, fields), ask(operation, { ...fields, limit: 1 })]),
  };
  const finder = new KeyFinder({} as never);
  const { keys, more } = await finder.compare(session as never, { filter: EVERY_KEY, limit: 2 });
  const coverage = keys.map(({ described }) => described['key-info']['cluster-coverage']);
  expect({ coverage, more }).toEqual({ coverage: ['full'], more: true });
});

test('a verbose page also fits into the answer to a client', async () => {
  const { client_answer_max_bytes } = LIMITS;
  Object.assign(LIMITS, { client_answer_max_bytes: TINY_FRAME_BYTES });
  onTestFinished(() => void Object.assign(LIMITS, { client_answer_max_bytes }));
  const session = {
    sessionKeys: new Set(),
    runOnEach: (operation: 'key-find', fields: object) =>
      Promise.allSettled([askAs('alice')(operation, fields)]),
  };
  const finder = new KeyFinder({} as never);
  const found = await readAllPages(async (after) => {
    const { keys, more } = await finder.compare(session as never, {
      filter: EVERY_KEY,
      after,
      limit: 100,
    });
    const answer = keys.map(({ described }) => described);
    expect(JSON.stringify(answer).length).toBeLessThan(TINY_FRAME_BYTES);
    return { items: keys, more, last: answer.at(-1)?.['key-reference'] };
  });
  expect(found.map(({ id }) => id)).toEqual(ids);
});

test.each([undefined, 'a'])('a list that is stuck at %s fails', async (last) => {
  const reading = readAllPages(async () => ({ items: [], more: true, last }));
  await expect(reading).rejects.toThrow(refused('HsmProtocol'));
});
