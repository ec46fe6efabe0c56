import { expect, test } from 'vitest';
import { KeyLedger, putEntry } from '../../../src/cluster/keys/key-ledger.js';
import { LeaderPartitions } from '../../../src/cluster/partitions/leader-partitions.js';
import { newClusterId, newHsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryStore } from '../../../src/store/memory.js';

/** Opens partitions, without HSMs, on a ledger whose live entries have these purposes. */
async function openWith(purposes: readonly string[]): Promise<LeaderPartitions & AsyncDisposable> {
  const [store, cluster] = [new MemoryStore(), newClusterId()];
  const entry = { state: 'live', epoch: 1, proof: null, revision: 1, record: null } as const;
  const writes = purposes.map((purpose) => putEntry(cluster, newHsmKeyId(), { ...entry, purpose }));
  await store.commit({ compares: [], writes, isBulk: true });
  const ledger = await KeyLedger.open(store, cluster);
  const options = { store, ledger } as ConstructorParameters<typeof LeaderPartitions>[0];
  const dispose = (): Promise<void> => ledger[Symbol.asyncDispose]();
  return Object.assign(new LeaderPartitions(options), { [Symbol.asyncDispose]: dispose });
}

test('version 1 of the purposes describes tokens', async () => {
  await using partitions = await openWith([
    'partition/1/0123456790000002/token/42d/612f62',
    'partition/1/0123456790000002/4cb1c3c4-6f0e-4a52-9d5a-0f3e1d2c4b5a',
    'partition/1/0123456790000003/an-object-without-its-token',
    'object',
  ]);
  expect(partitions.list()).toMatchObject([
    { slot: 0x1000_0002, objectCount: 1, info: { label: 'a/b', flags: 0x42d } },
  ]);
});

test('the number of tokens has a limit with a clear error', async () => {
  const serials = Array.from({ length: LIMITS.partitions_max }, (_, i) => 1e15 + 1e7 + i);
  await using partitions = await openWith(serials.map((one) => `partition/1/${one}/token/42d/`));
  await expect(partitions.create({ label: 'more', soPin: Buffer.from('1234') })).rejects.toThrow(
    'A cluster has at most 1000 tokens. Delete one first.',
  );
});
