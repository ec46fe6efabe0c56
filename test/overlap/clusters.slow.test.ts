// @module-tag long
import { afterAll, beforeAll } from 'vitest';
import { createCluster, describeCluster } from '../support/overlap/customer-cluster.js';
import { Endpoints, type Answer } from '../support/overlap/endpoints.js';
import { HoldingDaemon } from '../support/overlap/holding-daemon.js';
import { capture, change, type Operation, type Scene } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';

/** A new cluster without HSMs. */
class ClusterScene implements Scene {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  id = '';

  constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
  }

  call(action: string, params: object = {}): Promise<Answer> {
    return this.endpoints.cloudhsm(action, { ClusterId: this.id, ...params });
  }

  async deleteHsms(): Promise<void> {
    const { Hsms } = await describeCluster(this.endpoints, this.id);
    for (const { HsmId } of Hsms) await this.call('DeleteHsm', { HsmId });
  }

  async reset(): Promise<void> {
    if (this.id) {
      await this.deleteHsms();
      await this.daemon.waitUntilIdle();
      await capture(this.call('DeleteCluster'));
    }
    this.id = await createCluster(this.endpoints);
  }

  async observe(): Promise<object> {
    const { State, Hsms, BackupRetentionPolicy, TagList } = await describeCluster(
      this.endpoints,
      this.id,
    );
    const hsms = Hsms.map((hsm: Answer) => hsm.State);
    return { State, hsms, BackupRetentionPolicy, TagList };
  }
}

let scene: ClusterScene;
beforeAll(async () => {
  const daemon = await HoldingDaemon.start({ cluster: false });
  scene = new ClusterScene(daemon, await Endpoints.open(daemon.fixture));
});
afterAll(() => scene.daemon[Symbol.asyncDispose]());

type ClusterOperation = Operation<ClusterScene>;

const ADD_HSM: ClusterOperation = change(
  'hsm add',
  ({ endpoints, id }) => endpoints.operate('HsmAdd', { cluster: id }),
  // it says that its HSM was deleted
  { conflicts: ['KeyspanRefused'] },
);
const DELETE_HSMS: ClusterOperation = change('DeleteHsm of each HSM', () => scene.deleteHsms(), {
  continues: true,
});
const DELETE_CLUSTER: ClusterOperation = change(
  'DeleteCluster',
  () => scene.call('DeleteCluster'),
  {
    continues: true,
    // while another request is deleting the cluster
    conflicts: ['CloudHsmInvalidRequestException'],
  },
);

testPairs(() => scene, {
  name: 'the first HSM of a cluster',
  operations: [ADD_HSM, DELETE_HSMS, DELETE_CLUSTER],
  regressions: [[ADD_HSM, DELETE_HSMS, 'call of HSM generate #1']],
});

testPairs(() => scene, {
  name: "a cluster's settings",
  operations: [
    DELETE_CLUSTER,
    change('ModifyCluster', (_, place) =>
      scene.call('ModifyCluster', { BackupRetentionPolicy: { Type: 'DAYS', Value: `3${place}` } }),
    ),
    change('TagResource', ({ endpoints, id }, place) =>
      endpoints.cloudhsm('TagResource', {
        ResourceId: id,
        TagList: [{ Key: `key-${place}`, Value: 'a' }],
      }),
    ),
  ],
});
