import { expect, test } from 'vitest';
import { toClusterView } from '../../src/cluster/clusters.js';
import { LIMITS } from '../../src/core/limits.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { clusterRecord, hsmRecord } from '../support/cluster/cluster-record.js';
import { emptyClusters } from '../support/cluster/empty-clusters.js';

test('all clusters of the store are opened', async () => {
  // a stored record is read back with its version
  const first = { ...clusterRecord(), v: 1 };
  const second = { ...clusterRecord({ state: 'UNINITIALIZED' }), v: 1 };
  const { clusters } = await emptyClusters([first, second]);
  expect(clusters.all.map(({ record }) => record)).toEqual(expect.arrayContaining([first, second]));
  expect(clusters.get(second.id)?.record).toEqual(second);
  expect(clusters.get('cluster-aaaaaaaaaaa')).toBeUndefined();
  expect(clusters.own).toBeUndefined();
  expect(clusters.withHsm(hsmRecord().id)).toBeUndefined();
  expect(clusters.takenEnis()).toEqual([]);
  const cluster = clusters.get(first.id);
  expect(cluster && toClusterView(cluster)).toEqual({ record: first, members: [] });
});

test('a deleted cluster leaves nothing in the store', async () => {
  const [gone, left] = [clusterRecord(), clusterRecord()];
  const { clusters, store, secrets } = await emptyClusters([gone, left]);
  for (const { id } of [gone, left]) {
    await store.commit(secrets.newUserPassword(id, 'admin'));
    await store.commit(secrets.newPins(id, hsmRecord().id));
  }
  // more records than one read returns, or one commit may write
  await store.commit({
    compares: [],
    writes: [{ op: 'put', key: KEYSPACE.userTable(gone.id), value: Buffer.of(1) }],
  });
  for (let at = 0; at <= LIMITS.store_range_max; at += 1)
    await store.commit(secrets.newUserPassword(gone.id, `u${at}`));
  await clusters.erase(gone.id);
  await clusters.erase(gone.id);
  expect(clusters.all.map(({ id }) => id)).toEqual([left.id]);
  const { entries } = await store.range('');
  const keys = entries.map(({ key }) => key);
  expect(keys.filter((key) => key.includes(gone.id))).toEqual([]);
  expect(keys).toContain(KEYSPACE.cluster(left.id));
  expect(keys.filter((key) => key.includes(left.id))).toHaveLength(3);
});
