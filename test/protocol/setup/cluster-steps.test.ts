import { expect, test } from 'vitest';
import type { CloudHsmCluster } from '../../../src/protocol/aws/cloudhsm.js';
import type { HsmStatus } from '../../../src/protocol/keyspan/operator.js';
import {
  deleteWithHsms,
  waitForState,
  type ClusterSteps,
} from '../../../src/protocol/setup/cluster-steps.js';

/** Steps that poll once, and find this cluster. */
const findOnly = (cluster: CloudHsmCluster | undefined): ClusterSteps => ({
  cloudHsm: () => expect.unreachable(),
  listHsms: () => expect.unreachable(),
  describeCluster: async () => cluster,
  waitFor: async (what, find) => (await find()) || Promise.reject(new Error(`waits for ${what}`)),
  refusal: (message) => new Error(message),
});

test.each<[CloudHsmCluster | undefined, string]>([
  [undefined, 'cluster-1 was deleted meanwhile.'],
  [{ State: 'UNINITIALIZED', Hsms: [] }, 'The HSM of cluster-1 was deleted meanwhile.'],
  [{ State: 'CREATE_IN_PROGRESS', Hsms: [] }, 'waits for cluster-1 to be ACTIVE'],
])('the wait for a state goes on only while it can be reached: %j', async (cluster, message) => {
  await expect(waitForState(findOnly(cluster), 'cluster-1', 'ACTIVE')).rejects.toThrow(message);
});

test("a cluster's dead HSMs are deleted first, and its healthy ones last", async () => {
  const states = ['ACTIVE', 'DEGRADED', 'KILLED', 'STOPPED'];
  const hsms = states.map((state) => ({ id: state, state }) as HsmStatus);
  const Hsms = states.map(
    (HsmId) => ({ HsmId, State: HsmId === 'ACTIVE' ? 'ACTIVE' : 'DEGRADED' }) as const,
  );
  const deleted: unknown[] = [];
  const steps = {
    ...findOnly({ State: 'ACTIVE', Hsms }),
    listHsms: async () => hsms,
    cloudHsm: async (action, { HsmId }) => deleted.push(HsmId ?? action),
    waitFor: async () => undefined,
  } as ClusterSteps;
  await deleteWithHsms(steps, 'cluster-1');
  expect(deleted).toEqual(['KILLED', 'STOPPED', 'DEGRADED', 'ACTIVE', 'DeleteCluster']);
});
