// Collects what AWS's tools would print about a cluster, for its review.
import type { AwsService } from '../../aws/endpoint/service.js';
import { LOCAL_ORIGIN } from '../../aws/endpoint/service.js';
import { parsePrincipal } from '../../auth/principal.js';
import { isActivated } from '../../cluster/records/cluster-states.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { ClusterUsers } from '../../cluster/users/cluster-users.js';
import { listAnchors } from '../../cluster/users/mtls-changes.js';
import { quorumValues } from '../../cluster/users/quorum.js';
import { rootArn } from '../../core/arn.js';
import { newCall } from '../../core/call.js';
import { deadlineIn, waitUntil } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { EvidenceFile } from '../../protocol/cloudhsm/review.js';
import { SET_UP_USER_AGENT } from '../../protocol/keyspan/key-actions.js';
import { diagnoseStoreKeys } from './key-trials.js';
import {
  createCloudHsmService,
  createEc2Service,
  createKmsService,
  type AwsOptions,
} from './services.js';

type Fields = Readonly<Record<string, unknown>>;

/** The names that the AWS CLI does not derive from those in EC2's XML. */
const EC2_NAMES: Readonly<Record<string, string>> = {
  securityGroupInfo: 'SecurityGroups',
  groups: 'UserIdGroupPairs',
  groupDescription: 'Description',
};

function renameAsCli(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(renameAsCli);
  if (!(value instanceof Object) || value instanceof Date) return value;
  const rename = (name: string): string =>
    EC2_NAMES[name] ?? name.replace(/Set$/, 's').replace(/^./, (first) => first.toUpperCase());
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [rename(name), renameAsCli(one)]),
  );
}

/** Does what `REGION_QUERY` does in the AWS CLI. */
const toRegionCluster = ({
  ClusterId,
  State,
  Hsms,
  SourceBackupId,
  Certificates,
}: Fields): Fields => ({
  ClusterId,
  State,
  HsmCount: (Hsms as unknown[]).length,
  ActiveHsmCount: (Hsms as Fields[]).filter((hsm) => hsm['State'] === 'ACTIVE').length,
  SourceBackupId: SourceBackupId ?? null,
  ClusterCertificate: (Certificates as Fields)['ClusterCertificate'] ?? null,
});

/** Once the clock has been moved back, the dates alone do not show which backup is the latest. */
function addRewind({ hsms }: AwsOptions, backup: Fields): Fields {
  const rewoundMs = hsms.backups.find(String(backup['BackupId']))?.rewoundMs;
  return rewoundMs ? { ...backup, KeyspanRewoundMs: rewoundMs } : backup;
}

async function describeOnAws(options: AwsOptions, { id, record }: RunningCluster): Promise<Fields> {
  const [cloudHsm, ec2] = [createCloudHsmService(options), createEc2Service(options)];
  const principal = parsePrincipal(rootArn(record.account));
  const origin = { ...LOCAL_ORIGIN, userAgent: SET_UP_USER_AGENT };
  const ask = async (service: AwsService, action: string, params: object, region = record.region) =>
    (await (
      await service.load()
    ).perform(
      action,
      params,
      { principal, region, origin },
      { ...newCall(), isPassive: true },
    )) as Fields;
  const listAll = async (name: 'Backups' | 'Clusters', region: string): Promise<Fields[]> => {
    const items: Fields[] = [];
    let page: Fields = {};
    do {
      const { NextToken } = page;
      page = await ask(cloudHsm, `Describe${name}`, NextToken ? { NextToken } : {}, region);
      items.push(...(page[name] as Fields[]));
    } while (page['NextToken']);
    return items;
  };
  const listBackups = async (region: string): Promise<Fields> => ({
    Backups: (await listAll('Backups', region)).map((backup) => addRewind(options, backup)),
  });
  const ofVpc = new Map([
    ['Filter.1.Name', 'vpc-id'],
    ['Filter.1.Value.1', record.vpcId],
  ]);
  const outputs: Record<string, unknown> = {
    clusters: await ask(cloudHsm, 'DescribeClusters', { Filters: { clusterIds: [id] } }),
    backups: await listBackups(record.region),
    'security-groups': renameAsCli(await ask(ec2, 'DescribeSecurityGroups', ofVpc)),
    subnets: renameAsCli(await ask(ec2, 'DescribeSubnets', ofVpc)),
    'route-tables': renameAsCli(await ask(ec2, 'DescribeRouteTables', ofVpc)),
    'key-stores': await ask(createKmsService(options.kms), 'DescribeCustomKeyStores', {}),
  };
  const hasStore =
    (outputs['key-stores'] as { CustomKeyStores: unknown[] }).CustomKeyStores.length > 0;
  if (hasStore) {
    const clusters = await listAll('Clusters', record.region);
    outputs['region'] = { RegionClusters: clusters.map(toRegionCluster) };
  }
  const own = options.hsms.backups.present().filter(({ account }) => account === record.account);
  const others = new Set(own.map(({ region }) => region).filter((one) => one !== record.region));
  for (const region of others) outputs[`backups-${region}`] = await listBackups(region);
  if (others.size === 0) outputs['backups-elsewhere'] = { Backups: [] };
  return outputs;
}

/** It asks the HSMs directly, so that it needs neither a login nor a client certificate. */
async function describeOnHsms({ secrets }: AwsOptions, cluster: RunningCluster): Promise<Fields> {
  const { members, mtls, record, users } = cluster;
  if (record.trustAnchor === null || members.length === 0) return {};
  try {
    const data = {
      users: { users: await new ClusterUsers({ cluster, secrets }).userList() },
      'quorum-values': await quorumValues(members, users),
      'trust-anchors': { trust_anchors: await listAnchors(members, users) },
      enforcement: { 'mtls-enforcement-level': mtls.policy.level },
    };
    return Object.fromEntries(
      Object.entries(data).map(([name, one]) => [name, { error_code: 0, data: one }]),
    );
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return { users: { error_code: 1, data: error.message } };
  }
}

/** It is taken a moment after activation. An earlier review would wrongly report it as missing. */
async function awaitFirstBackup({ hsms }: AwsOptions, cluster: RunningCluster): Promise<void> {
  const deadline = deadlineIn(LIMITS.backup_quiet_ms + LIMITS.backup_poll_interval_ms);
  const isDue = (): boolean =>
    isActivated(cluster.record) &&
    cluster.members.some(({ channel }) => channel) &&
    !hsms.backups.present().some((one) => one.cluster === cluster.id);
  await waitUntil(() => !isDue(), { deadline, pollMs: LIMITS.backup_quiet_poll_ms });
}

export async function collectEvidence(options: AwsOptions, id: string): Promise<EvidenceFile[]> {
  const cluster = options.hsms.control.find(id);
  await awaitFirstBackup(options, cluster);
  const trial = await diagnoseStoreKeys(options.kms, cluster);
  const outputs = {
    ...(await describeOnAws(options, cluster)),
    ...(await describeOnHsms(options, cluster)),
    ...(trial && { 'key-trials': { KeyStoreTrials: [trial] } }),
  };
  const atMs = options.simulated();
  return Object.entries(outputs).map(([name, output]) => ({
    name: `${name}.json`,
    text: `${JSON.stringify(output, null, 2)}\n`,
    atMs,
  }));
}
