import { expect } from 'vitest';
import { createCluster, describeCluster } from '../customer-cluster.js';
import { Endpoints, type Answer } from '../endpoints.js';
import { HoldingDaemon } from '../holding-daemon.js';
import { capture, change, type Operation, type Scene, type Table } from '../operations.js';

/** A new cluster without HSMs. */
export class ClusterScene implements Scene {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  id = '';

  constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
  }

  static async open(): Promise<ClusterScene> {
    const daemon = await HoldingDaemon.start({ cluster: false });
    return new ClusterScene(daemon, await Endpoints.open(daemon.fixture));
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}

type ClusterOperation = Operation<ClusterScene>;

const ADD_HSM: ClusterOperation = change(
  'hsm add',
  ({ endpoints, id }) => endpoints.operate('HsmAdd', { cluster: id }),
  // it says that its HSM was deleted
  { conflicts: ['KeyspanRefused'] },
);
const DELETE_HSMS: ClusterOperation = change(
  'DeleteHsm of each HSM',
  (scene) => scene.deleteHsms(),
  { actions: ['cloudhsm:DeleteHsm'], continues: true },
);
const DELETE_CLUSTER: ClusterOperation = change(
  'DeleteCluster',
  (scene) => scene.call('DeleteCluster'),
  { actions: ['cloudhsm:DeleteCluster'], continues: true },
);

const FIRST_HSM: Table<ClusterScene> = {
  name: 'the first HSM of a cluster',
  operations: [ADD_HSM, DELETE_HSMS, DELETE_CLUSTER],
  regressions: [[ADD_HSM, DELETE_HSMS, 'call of HSM generate #1']],
};

const CLUSTER_SETTINGS: Table<ClusterScene> = {
  name: "a cluster's settings",
  operations: [
    DELETE_CLUSTER,
    change(
      'ModifyCluster',
      (scene, place) =>
        scene.call('ModifyCluster', {
          BackupRetentionPolicy: { Type: 'DAYS', Value: `3${place}` },
        }),
      { actions: ['cloudhsm:ModifyCluster'] },
    ),
    change(
      'TagResource',
      ({ endpoints, id }, place) =>
        endpoints.cloudhsm('TagResource', {
          ResourceId: id,
          TagList: [{ Key: `key-${place}`, Value: 'a' }],
        }),
      { actions: ['cloudhsm:TagResource'] },
    ),
    change(
      'UntagResource',
      ({ endpoints, id }) =>
        endpoints.cloudhsm('UntagResource', { ResourceId: id, TagKeyList: ['key-0'] }),
      { actions: ['cloudhsm:UntagResource'] },
    ),
  ],
};

const CREATE_HSM: ClusterOperation = change(
  'CreateHsm',
  (scene) => scene.call('CreateHsm', { AvailabilityZone: `${scene.endpoints.region}a` }),
  { actions: ['cloudhsm:CreateHsm'], continues: true },
);

const NEW_HSM: Table<ClusterScene> = {
  name: 'CreateHsm',
  // only waits, because the request is answered before its HSM has started
  async observe({ endpoints, id }) {
    const listStates = async (): Promise<string[]> =>
      (await describeCluster(endpoints, id)).Hsms.map((hsm: Answer) => hsm.State);
    await expect.poll(listStates).not.toContain('CREATE_IN_PROGRESS');
  },
  operations: [CREATE_HSM],
  against: [DELETE_CLUSTER],
  regressions: [[DELETE_CLUSTER, CREATE_HSM, 'call of store commit cluster #1']],
};

export const CLUSTER_TABLES = [NEW_HSM, FIRST_HSM, CLUSTER_SETTINGS];
