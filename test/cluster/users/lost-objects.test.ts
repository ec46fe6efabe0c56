// What a search does about keys that no HSM in service has.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KMS_PURPOSE } from '../../../src/cluster/keys/key-ledger.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { PublicSession } from '../../../src/cluster/sessions/public-session.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';

let fixture: PartsFixture;
let alice: ClusterSession;
let intact: HsmKeyId;

beforeEach(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
  const { own, secrets } = fixture;
  const admin = await own.login(USERS.admin, await secrets.getPassword(own.id, USERS.admin));
  await createUser(admin, { username: 'alice', role: 'crypto-user', password: 'her-password' });
  alice = await own.login('alice', 'her-password');
  intact = await createObject();
});
afterEach(() => fixture?.[Symbol.asyncDispose]());

function createObject(): Promise<HsmKeyId> {
  const key = { label: 'object', given: { destroyable: true }, pkcs11: true };
  const content = { kind: 'data', value: Buffer.from('value') } as const;
  return fixture.own.objects.createObject(alice, key, { content }, newCall());
}

async function createMaterial(): Promise<HsmKeyId> {
  const { own, store } = fixture;
  const prepared = await own.vault.createKey(SYMMETRIC, newCall());
  await store.commit(prepared.part);
  prepared.committed();
  await own.ledger.refresh();
  const [id] = [...own.ledger.all()].find(([, { purpose }]) => purpose === KMS_PURPOSE);
  return id;
}

async function find(session = alice, ids?: HsmKeyId[]): Promise<string[]> {
  const objects = await fixture.own.objects.find(session, ids, newCall());
  return objects.map(({ id }) => id);
}

async function loseEverywhere(keyId: HsmKeyId): Promise<void> {
  const { own } = fixture;
  for (const member of own.members) await member.ask('discard', { keyId }, deadlineIn(5_000));
  await own.repair();
}

test('a lost object is skipped, with or without a login', async () => {
  const { own } = fixture;
  const lost = await createObject();
  await loseEverywhere(lost);
  const anyone = new PublicSession(
    () => own.members,
    (id) => own.missingCopies.hsmsWithout(id),
  );
  for (const session of [alice, anyone]) {
    expect(await find(session)).toEqual([intact]);
    expect(await find(session, [lost, intact])).toEqual([intact]);
  }
});

test('those who cache objects hear when a skipped one is back', async () => {
  const { own } = fixture;
  const id = await createObject();
  for (const member of own.members) own.missingCopies.markMissing(member.id, [id]);
  await find(alice, [id]);
  const heard: HsmKeyId[] = [];
  own.objects.onChange((changed) => heard.push(changed));
  await own.repair();
  expect(heard).toEqual([id]);
  expect(await find(alice, [id])).toEqual([id]);
});

test("what a stopped HSM may have fails the search, unless it is KMS's material", async () => {
  const { own } = fixture;
  const [material, object] = [await createMaterial(), await createObject()];
  const [serving, stopped] = own.members;
  await own.setIntent(stopped.id, 'stop');
  await expect.poll(() => stopped.channel).toBeUndefined();
  own.missingCopies.markMissing(serving.id, [material]);
  expect(await find()).toContain(intact);
  own.missingCopies.markMissing(serving.id, [object]);
  await expect(find()).rejects.toMatchObject({ code: 'VaultUnavailable' });
});
