import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { callOperator } from '../../../src/installation/operator-client.js';
import { eventually, type DaemonFixture } from '../daemon/daemon-fixture.js';

/** Creates a cluster from a backup of the default one, with an HSM in each zone. */
export async function cloneCluster(daemon: DaemonFixture, zones = ['a']): Promise<string> {
  const { cluster, region, endpoints } = await daemon.status();
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const client = new sdk.CloudHSMV2Client({ endpoint: endpoints.aws, region, credentials });
  const backup = await eventually(async () => {
    const { Backups = [] } = await client.send(new sdk.DescribeBackupsCommand({}));
    return Backups.find(
      ({ ClusterId, BackupState }) => ClusterId === cluster.id && BackupState === 'READY',
    );
  }, 'a backup');
  const SubnetIds = ['subnet-fd54af9b', 'subnet-49a1bc00'];
  const from = { HsmType: 'hsm2m.medium', SubnetIds, SourceBackupId: backup.BackupId };
  const { Cluster } = await client.send(new sdk.CreateClusterCommand(from));
  const ClusterId = Cluster?.ClusterId ?? '';
  for (const zone of zones) {
    const where = { ClusterId, AvailabilityZone: `${region}${zone}` };
    await client.send(new sdk.CreateHsmCommand(where));
  }
  await eventually(async () => {
    const { clusters } = await callOperator(daemon.home, 'Status');
    const hsms = clusters.find(({ id }) => id === ClusterId)?.hsms ?? [];
    return hsms.length === zones.length && hsms.every(({ state }) => state === 'ACTIVE')
      ? true
      : undefined;
  }, "the cluster's HSMs are active");
  client.destroy();
  return ClusterId;
}
