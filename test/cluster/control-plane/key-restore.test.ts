import { afterAll, beforeAll, expect, test } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { KeyRestore } from '../../../src/cluster/control-plane/key-restore.js';
import {
  copyKeys,
  liveKeysIn,
  type LiveKey,
  type SavedKey,
} from '../../../src/operator/snapshots/saved-cluster.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { StateMirror } from '../../../src/store/state-image.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { expectCode } from '../../support/machines/store-calls.js';

const NO_AAD = Buffer.alloc(0);
const plaintext = Buffer.from('a secret');

let fixture: ClusterFixture;
let mirror: StateMirror;
let owner: ClusterSession;
beforeAll(async () => {
  fixture = await ClusterFixture.start(2);
  mirror = await StateMirror.open(fixture.store);
  const { cluster, secrets } = fixture;
  owner = await cluster.login(USERS.kms, await secrets.getPassword(cluster.id, USERS.kms));
});
afterAll(async () => {
  await mirror?.[Symbol.asyncDispose]();
  await fixture?.[Symbol.asyncDispose]();
});

const call = (): Call => ({ requestId: 'a-restore', deadline: deadlineIn(30_000) });
const live = async (): Promise<Map<HsmKeyId, LiveKey>> => {
  const { id } = fixture.cluster;
  return liveKeysIn(await mirror.read([KEYSPACE.ledger(id)]), id);
};
const save = async (known = new Map<HsmKeyId, SavedKey>()): ReturnType<typeof copyKeys> =>
  copyKeys(fixture.cluster, await live(), known);

const destroy = async (id: HsmKeyId): Promise<unknown> =>
  fixture.store.commit(await fixture.cluster.vault.destroyKey(id));
const isClean = (): Promise<unknown> =>
  eventually(async () => (await fixture.cluster.check(false)).clean || undefined, 'clean');

/** Performs only the part of a restore that concerns keys. */
async function restore(keys: ReadonlyMap<HsmKeyId, SavedKey>): Promise<void> {
  using restoring = new KeyRestore(fixture.cluster, keys);
  const { added, deleted } = restoring.differences(await live());
  await restoring.prepare(deleted);
  for (const id of [...added, ...deleted]) {
    await fixture.store.commit(restoring.part(id));
    restoring.committed(id);
  }
  await restoring.revertRecords(await live());
}

test('copies are read once, while their entries are unchanged', async () => {
  const id = await fixture.makeKey();
  const first = await save();
  expect(first.isNew).toBe(true);
  const again = await save(first.keys);
  expect(again.isNew).toBe(false);
  expect(again.keys.get(id)).toBe(first.keys.get(id));
});

test.each([true, false])('deleted keys work again; withheld: %s', async (isWithheld) => {
  const { vault, ledger } = fixture.cluster;
  const id = await fixture.makeKey();
  const sealed = await vault.encrypt(id, { plaintext, aad: NO_AAD }, call());
  const { keys } = await save();
  const release = isWithheld ? fixture.cluster.withhold(keys) : (): void => undefined;
  const late = await fixture.makeKey();
  await destroy(id);
  const decrypt = (): Promise<Uint8Array> => vault.decrypt(id, { ...sealed, aad: NO_AAD }, call());
  await eventually(
    async () => (await decrypt().catch(() => undefined)) === undefined || undefined,
    'gone',
  );
  if (!isWithheld)
    await eventually(async () => !ledger.get(id) || undefined, 'the ledger entry is gone');
  await isClean();
  await restore(keys);
  expect(Buffer.from(await decrypt())).toEqual(plaintext);
  expect(ledger.get(late)?.state).not.toBe('live');
  await isClean();
  release();
  await isClean();
});

test('withheld keys are destroyed when the snapshot is released', async () => {
  const id = await fixture.makeKey();
  const { keys } = await save();
  const release = fixture.cluster.withhold(keys);
  await destroy(id);
  await isClean();
  expect(fixture.cluster.ledger.get(id)?.state).toBe('tombstone');
  release();
  await eventually(
    async () => !fixture.cluster.ledger.get(id) || undefined,
    'the ledger entry is gone',
  );
});

test('an abandoned restore leaves deleted keys deleted', async () => {
  const id = await fixture.makeKey();
  const { keys } = await save();
  await destroy(id);
  const restoring = new KeyRestore(fixture.cluster, keys);
  await restoring.prepare([id]);
  expect(fixture.cluster.ledger.get(id)?.state).toBe('intent');
  restoring[Symbol.dispose]();
  await eventually(
    async () => !fixture.cluster.ledger.get(id) || undefined,
    'the ledger entry is gone',
  );
  await isClean();
});

test('records are restored under a later revision, including those of deleted keys', async () => {
  const { cluster } = fixture;
  const ids = [await fixture.makeKey(), await fixture.makeKey()] as const;
  const { keys } = await save();
  const release = cluster.withhold(keys);
  for (const id of ids) await cluster.records.change(owner, id, { label: 'changed' }, call());
  await destroy(ids[1]);
  await restore(keys);
  const revisions = (): unknown[] => ids.map((id) => cluster.ledger.get(id)?.revision);
  expect(revisions()).toEqual([3, 3]);
  const search = { filter: { attributes: {} }, limit: 100, verbose: false };
  const { keys: found } = await owner.run('key-find', search, call());
  const labels = found.filter(({ id }) => ids.includes(id)).map(({ label }) => label);
  expect(labels).toEqual(['kms', 'kms']);
  // a second restore finds no differences
  await restore(keys);
  expect(revisions()).toEqual([3, 3]);
  release();
  await isClean();
});

test('a key that is still live cannot be restored', async () => {
  const id = await fixture.makeKey();
  await expectCode(
    fixture.cluster.ledger.createRestoreIntent(id, { epoch: 1, purpose: 'kms' }),
    'StoreConflict',
  );
});
