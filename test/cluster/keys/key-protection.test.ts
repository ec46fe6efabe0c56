// The checks that keep a race, a failed HSM or a wrong store from costing a key.
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { CopyDiscarder } from '../../../src/cluster/keys/copy-discarder.js';
import type { Intent, KeyLedger } from '../../../src/cluster/keys/key-ledger.js';
import { readMaskedKeys } from '../../../src/cluster/keys/masked-copies.js';
import { StoreAge } from '../../../src/cluster/keys/store-age.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { HsmLogin, Member } from '../../../src/cluster/records/member.js';
import { newHsmId, newHsmKeyId } from '../../../src/core/ids.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { channelLost } from '../../../src/cluster/supervision/channel.js';
import { INTENT_KINDS, openLedger } from '../../support/cluster/ledgers.js';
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
let restart: () => Promise<KeyLedger>;

beforeEach(() => void ask.mockReset());

const createDiscarder = (of: KeyLedger): CopyDiscarder =>
  new CopyDiscarder({
    ledger: of,
    members: () => members,
    log: silentLog(),
    isStoreBehind: () => false,
    repair: () => undefined,
  });

async function commitKey(): Promise<void> {
  await ledger.reached(await store.commit(ledger.live(intent, Buffer.alloc(16))));
}

describe.each(INTENT_KINDS)('with intents as %s', (kind) => {
  beforeEach(async () => {
    ({ store, ledger, restart } = await openLedger(kind));
    discarder = createDiscarder(ledger);
    intent = await ledger.createIntent(id, ATTEMPT);
  });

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

  // The store is an old copy, and the key was committed after that copy had been made.
  test('a key whose intent was dropped is not abandoned by the next daemon', async () => {
    await ledger.dropIntent(id);
    const next = await restart();
    const intents = [...next.all()].filter(([, { state }]) => state === 'intent');
    for (const [left] of intents) await createDiscarder(next).abandon(left, []);
    expect(ask).not.toHaveBeenCalled();
  });

  test('a key cannot be restored while it is being created', async () => {
    expect(await refusedWith(ledger.createRestoreIntent(id, ATTEMPT))).toBe('StoreConflict');
  });
});

test('a key does not count as missing because no HSM could be asked', async () => {
  ask.mockRejectedValue(channelLost());
  expect(await refusedWith(readMaskedKeys(members, [id]))).toBe('KeyspanConnection');
});

test('a store must be adopted if a token has seen another, even one with no higher watermark', async () => {
  const record = () => ({ adoption: 0 }) as ClusterRecord;
  await using current = new MemoryStore();
  const age = new StoreAge({ store: current, record, log: silentLog() });
  ask.mockResolvedValue({ store: 'another', stamp: 0, recordStamp: 0 });
  await age.compare(newHsmId(), { channel: { request: ask } } as unknown as HsmLogin);
  expect(() => age.requireCurrent()).toThrow('keyspan store adopt');
  age.adopted();
  expect(() => age.requireCurrent()).not.toThrow();
});
