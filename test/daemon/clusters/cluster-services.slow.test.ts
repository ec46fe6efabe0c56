// Each test has a home that begins without the default cluster.
import { CreateKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  ClusterRecords,
  listClusterRecords,
} from '../../../src/cluster/records/cluster-records.js';
import { openStore } from '../../../src/store/open.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { needsOneMachine } from '../../support/machines/follower.js';

let account: CloudHsmAccount;
beforeEach(async () => {
  // here all HSMs get their ports from the installation's block, even in made-up subnets
  account = await CloudHsmAccount.open({ eniMode: 'ports' });
});
afterEach(() => account?.[Symbol.asyncDispose]());

/** Stops the daemon, and runs `work` on the records of the default cluster and the other one. */
async function withRecords<T>(
  work: (own: ClusterRecords, other: ClusterRecords) => Promise<T>,
): Promise<T> {
  await account.daemon.down();
  await using store = await openStore({ kind: 'sqlite', directory: account.daemon.home.store });
  const clusters = await listClusterRecords(store);
  const find = (origin: string): ClusterRecords =>
    new ClusterRecords(store, (clusters.find((one) => one.origin === origin) ?? expect.fail()).id);
  return await work(find('installation'), find('caller'));
}

const listPorts = async (...clusters: ClusterRecords[]): Promise<number[]> =>
  (await Promise.all(clusters.map((one) => one.hsms()))).flat().map(({ eniPort }) => eniPort);

test('KMS says that the default cluster is missing, with an error that is not retried', async () => {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const kms = new KMSClient({ endpoint: account.url, region: REGION, credentials });
  const creating = kms.send(new CreateKeyCommand()).finally(() => kms.destroy());
  await expect(creating).rejects.toMatchObject({
    name: 'UnsupportedOperationException',
    message: expect.stringContaining('--no-cluster'),
    $metadata: { attempts: 1 },
  });
});

test('a default cluster that is added later gets addresses of its own, and gives way in a conflict', async () => {
  needsOneMachine('the test edits the SQLite store');
  const { ClusterId } = await account.create();
  await account.createHsm(ClusterId);
  await account.claimable(ClusterId);
  await account.daemon.down();
  await account.up({ cluster: true, hsms: 1 });
  expect(new Set(await withRecords(listPorts)).size).toBe(2);

  const shared = await withRecords(async (own, other) => {
    const [[{ id } = expect.fail()], [eniPort = 0]] = [await own.hsms(), await listPorts(other)];
    await own.changeHsm(id, (hsm) => ({ ...hsm, eniPort }));
    return eniPort;
  });
  await account.up({ cluster: true });
  const [moved, kept] = await withRecords(listPorts);
  expect(kept).toBe(shared);
  expect(moved).not.toBe(shared);
});
