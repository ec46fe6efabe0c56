import { expect, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';

test('two copies are required once a second HSM serves, even if its request has failed', async () => {
  await using fixture = await ClusterFixture.start(1);
  const { cluster } = fixture;
  // as if the leader that added the HSM had been deposed
  const fenced = new KeyspanError('StoreFenced');
  const commit = cluster.clusterRecords.changeMembership.bind(cluster.clusterRecords);
  vi.spyOn(cluster.clusterRecords, 'changeMembership').mockImplementationOnce(async (change) => {
    const record = await commit(change);
    cluster.apply({ record, join: change.join.record });
    throw fenced;
  });
  await expect(cluster.membership.add()).rejects.toBe(fenced);
  await expect.poll(() => cluster.record.availability).toBe(2);
});
