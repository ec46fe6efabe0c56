import { expect, test } from 'vitest';
import { Networks } from '../../../src/cluster/vpc/networks.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryStore } from '../../../src/store/memory.js';

test('changes are throttled when too many are waiting', async () => {
  await using networks = await Networks.open(new MemoryStore());
  const scope = { account: '111122223333', region: 'us-west-2' };
  const change = (): Promise<void> => networks.change(scope, () => undefined);
  const admitted = Array.from({ length: LIMITS.changes_waiting_max + 1 }, change);
  await expect(change()).rejects.toMatchObject({ code: 'ThrottlingException' });
  await Promise.all(admitted);
  await change();
});
