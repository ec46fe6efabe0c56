import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import {
  CleanComparisons,
  type Comparison,
} from '../../../src/cluster/repair/clean-comparisons.js';
import { readInventory } from '../../../src/cluster/repair/inventory.js';
import { compare } from '../../../src/cluster/repair/reconcile.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';

const { hsm_inventory_page_max } = LIMITS;

let fixture: PartsFixture;
const ids: Record<string, HsmKeyId> = {};

async function createSealedObject(): Promise<HsmKeyId> {
  const { own, secrets } = fixture;
  const admin = await own.login(USERS.admin, await secrets.getPassword(own.id, USERS.admin));
  await createUser(admin, { username: 'alice', role: 'crypto-user', password: 'her-password' });
  const alice = await own.login('alice', 'her-password');
  const key = { label: 'object', given: {}, pkcs11: true };
  const content = { kind: 'data', value: Buffer.from('value') } as const;
  return await own.objects.createObject(alice, key, { content }, newCall());
}

async function createKey(): Promise<HsmKeyId> {
  const { own, store } = fixture;
  const before = own.ledger.all();
  const prepared = await own.vault.createKey(SYMMETRIC, newCall());
  await store.commit(prepared.part);
  prepared.committed();
  await own.ledger.refresh();
  return [...own.ledger.all().keys()].find((id) => !before.has(id));
}

beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '1']);
  ids.key = await createKey();
  ids['sealed object'] = await createSealedObject();
  Object.assign(LIMITS, { hsm_inventory_page_max: 1 });
});
afterAll(async () => {
  Object.assign(LIMITS, { hsm_inventory_page_max });
  await fixture?.[Symbol.asyncDispose]();
});

async function compareOnce() {
  const { ledger, members } = fixture.own;
  const [member] = members;
  const comparisons = new CleanComparisons(ledger);
  const examine = vi.fn<() => Promise<Comparison>>(async () => {
    const inventory = await readInventory(member, { recorded: false });
    return { held: new Set(), differences: compare(ledger.all(), inventory) };
  });
  const findMissing = async () => (await comparisons.reuseOr(member, examine)).differences.missing;
  expect(await findMissing()).toEqual([]);
  return { member, examine, findMissing };
}

test('an unchanged HSM is compared again only after the ledger has changed', async () => {
  const { examine, findMissing } = await compareOnce();
  await findMissing();
  expect(examine).toHaveBeenCalledTimes(1);
  await fixture.own.ledger.createIntent(newHsmKeyId(), { epoch: 1, purpose: 'test' });
  await findMissing();
  expect(examine).toHaveBeenCalledTimes(2);
});

test.each(['key', 'sealed object'])('a lost %s is missing until it is back', async (kind) => {
  const keyId = ids[kind];
  const { member, findMissing } = await compareOnce();
  const { masked } = await member.ask('extract', { keyId }, deadlineIn(30_000));
  await member.ask('discard', { keyId }, deadlineIn(30_000));
  expect([await findMissing(), await findMissing()]).toEqual([[keyId], [keyId]]);
  await member.ask('insert', { masked }, deadlineIn(30_000));
  expect(await findMissing()).toEqual([]);
});
