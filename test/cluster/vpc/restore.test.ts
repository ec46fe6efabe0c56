import { expect, onTestFinished, test } from 'vitest';
import { createClusterGroup } from '../../../src/cluster/vpc/cluster-network.js';
import type { Network } from '../../../src/cluster/vpc/network.js';
import { Networks } from '../../../src/cluster/vpc/networks.js';
import { revertNetworks } from '../../../src/cluster/vpc/restore.js';
import { joinParts } from '../../../src/core/commit.js';
import { createVpc } from '../../../src/aws/ec2/vpcs.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { NETWORK_PREFIXES, StateMirror } from '../../../src/store/state-image.js';

const SCOPE = { account: '1'.repeat(12), region: 'us-west-2' };

async function open() {
  const store = new MemoryStore();
  const [networks, mirror] = [await Networks.open(store), await StateMirror.open(store)];
  onTestFinished(async () => {
    for (const part of [networks, mirror, store]) await part[Symbol.asyncDispose]();
  });
  const change = <T>(work: (network: Network) => T): Promise<T> => networks.change(SCOPE, work);
  const newVpc = (): Promise<string> =>
    change(
      (network) => createVpc({ network, tags: [], vpcsPerRegion: 5, nowMs: 0 }, '10.0.0.0/16').id,
    );
  return { store, change, newVpc, read: () => mirror.read(NETWORK_PREFIXES) };
}

test('a restore conflicts with a cluster that moves into a VPC that it would delete', async () => {
  const { store, change, newVpc, read } = await open();
  const earlier = await read();
  const vpcId = await newVpc();
  const parts = revertNetworks(earlier, await read());
  await change((network) => createClusterGroup(network, { cluster: 'cluster-a', vpcId }));
  await expect(store.commit(joinParts(...parts))).rejects.toMatchObject({ code: 'StoreConflict' });
});

test("a VPC is left alone too if it has taken over a gateway from a cluster's VPC", async () => {
  const { store, change, newVpc, read } = await open();
  const vpcId = await newVpc();
  const gateway = { id: 'igw-1', tags: [], vpcId };
  await change((network) => network.put(gateway));
  await change((network) => createClusterGroup(network, { cluster: 'cluster-a', vpcId }));
  const earlier = await read();
  const [tied] = [await newVpc(), await newVpc()];
  await change((network) => network.put({ ...gateway, vpcId: tied }));
  await store.commit(joinParts(...revertNetworks(earlier, await read())));
  const left = await change((network) => network.list('vpc').map(({ id }) => id));
  expect(left).toEqual([vpcId, tied].sort());
});
