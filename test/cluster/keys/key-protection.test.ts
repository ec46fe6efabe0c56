// The checks that keep a race, a failed HSM or a wrong store from costing a key.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CopyDiscarder } from '../../../src/cluster/keys/copy-discarder.js';
import { KeyLedger, type Intent } from '../../../src/cluster/keys/key-ledger.js';
import { readMaskedKeys } from '../../../src/cluster/keys/masked-copies.js';
import { StoreAge } from '../../../src/cluster/keys/store-age.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { HsmLogin, Member } from '../../../src/cluster/records/member.js';
import { newClusterId, newHsmId, newHsmKeyId } from '../../../src/core/ids.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { channelLost } from '../../../src/cluster/supervision/channel.js';
import { refusedWith } from '../../support/refusal.js';
import { silentLog } from '../../support/silent-log.js';

const ATTEMPT = { epoch: 1, purpose: 'kms' };
const id = newHsmKeyId();
const ask = vi.fn(async () => ({}));
const members = [{ ask } as unknown as Member];
let store: MemoryStore;
let ledger: KeyLedger;
let discarder: CopyDiscarder;
let intent: Intent;

beforeEach(async () => {
  ask.mockReset();
  store = new MemoryStore();
  ledger = await KeyLedger.open(store, newClusterId());
  discarder = new CopyDiscarder({
    ledger,
    members: () => members,
    log: silentLog(),
    isStoreBehind: () => false,
    repair: () => undefined,
  });
  intent = await ledger.createIntent(id, ATTEMPT);
});
afterEach(async () => {
  await ledger[Symbol.asyncDispose]();
  await store[Symbol.asyncDispose]();
});

async function commitKey(): Promise<void> {
  await ledger.reached(await store.commit(ledger.live(intent, Buffer.alloc(16))));
}

test('the copies of a live key are not discarded', async () => {
  await commitKey();
  await discarder.abandon(id, []);
  await discarder.discard(id);
  expect(ask).not.toHaveBeenCalled();
});

test('an abandoned key is not discarded while a copy is still on its way', async () => {
  let arrive = (): void => undefined;
  const copy = new Promise<void>((resolve) => {
    arrive = resolve;
  });
  const abandoned = discarder.abandon(id, [copy]);
  await expect.poll(() => ledger.get(id)?.state).toBe('abandoned');
  await discarder.discard(id);
  expect(ask).not.toHaveBeenCalled();
  arrive();
  await abandoned;
  expect(ask).toHaveBeenCalledOnce();
});

test('an entry stays until every HSM has discarded its copy', async () => {
  ask.mockRejectedValueOnce(channelLost());
  await discarder.abandon(id, []);
  expect(ledger.get(id)?.state).toBe('abandoned');
  await discarder.discard(id);
  expect(ledger.get(id)).toBeUndefined();
});

test('an intent cannot be dropped once its key is live', async () => {
  await commitKey();
  await ledger.dropIntent(id);
  expect(ledger.get(id)?.state).toBe('live');
});

test('a key cannot be restored while it is being created', async () => {
  expect(await refusedWith(ledger.createRestoreIntent(id, ATTEMPT))).toBe('StoreConflict');
});

test('a key does not count as missing because no HSM could be asked', async () => {
  ask.mockRejectedValue(channelLost());
  expect(await refusedWith(readMaskedKeys(members, [id]))).toBe('KeyspanConnection');
});

test('a store must be adopted if a token has seen another, even one with no higher watermark', async () => {
  const record = () => ({ adoption: 0 }) as ClusterRecord;
  const age = new StoreAge({ store, record, log: silentLog() });
  ask.mockResolvedValue({ store: 'another', stamp: 0, recordStamp: 0 });
  await age.compare(newHsmId(), { channel: { request: ask } } as unknown as HsmLogin);
  expect(() => age.requireCurrent()).toThrow('keyspan store adopt');
  age.adopted();
  expect(() => age.requireCurrent()).not.toThrow();
});
