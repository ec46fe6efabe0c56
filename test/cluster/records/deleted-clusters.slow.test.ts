import { DescribeClustersCommand } from '@aws-sdk/client-cloudhsm-v2';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';

test('a deleted cluster is listed for an hour, and counts for nothing', async () => {
  await using account = await CloudHsmAccount.open({ settings: { clustersPerRegion: 1 } });
  const listDeleted = async (client = account.client) =>
    (await client.send(new DescribeClustersCommand({ Filters: { states: ['DELETED'] } }))).Clusters;
  const { ClusterId } = await account.create();
  await account.delete(ClusterId);
  expect(await listDeleted()).toMatchObject([{ ClusterId, State: 'DELETED', Hsms: [] }]);
  expect(await listDeleted(account.in('eu-west-1'))).toEqual([]);
  await account.daemon.down();
  await account.up();
  expect(await listDeleted()).toHaveLength(1);
  expect((await callOperator(account.daemon.home, 'Status')).clusters).toEqual([]);
  await expect(account.createHsm(ClusterId)).rejects.toThrow('does not exist');
  await account.create();
  await callOperator(account.daemon.home, 'ClockAdvance', { byMs: 3_600_000 });
  expect(await listDeleted()).toEqual([]);
});
