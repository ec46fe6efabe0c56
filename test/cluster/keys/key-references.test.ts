import { describe, expect, test } from 'vitest';
import { newBackupId } from '../../../src/core/ids.js';
import { KeyReferences } from '../../../src/cluster/keys/key-references.js';
import { isKeyReference } from '../../../src/protocol/hsm/objects.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';

describe('key references', () => {
  test('are unique across all daemons that share a store', async () => {
    const store = new MemoryStore();
    const record = clusterRecord();
    const one = new KeyReferences(store, record.id, () => record);
    const other = new KeyReferences(store, record.id, () => record);
    const taken = await Promise.all(
      Array.from({ length: 20 }, (_, at) => (at % 2 === 0 ? one : other).allocate(10)),
    );
    const all = taken.flat();
    expect(new Set(all).size).toBe(200);
    expect(all.every((reference) => isKeyReference(reference))).toBe(true);
    expect(all).toContain('0x0000000000000001');
  });

  test('use a different range in a cluster created from a backup', async () => {
    const store = new MemoryStore();
    const record = { ...clusterRecord(), sourceBackupId: newBackupId() };
    const [first = ''] = await new KeyReferences(store, record.id, () => record).allocate(1);
    expect(first).toMatch(/^0x[4-7][0-9a-f]{5}0000000001$/);
  });

  test('use a different range after an adoption', async () => {
    const store = new MemoryStore();
    let record = clusterRecord();
    const references = new KeyReferences(store, record.id, () => record);
    await references.allocate(1);
    record = { ...record, adoption: 3 };
    expect((await references.allocate(1))[0]).toMatch(/^0x00000003/);
  });
});
