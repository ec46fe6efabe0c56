import type { RunningCluster } from '../../cluster/running-cluster.js';
import { getEniIp } from '../../cluster/records/cluster.js';
import type { Member } from '../../cluster/records/member.js';
import { toClusterView } from '../../cluster/clusters.js';
import { getStateMessage, shownState } from '../../cluster/records/cluster-states.js';
import { JUST_REQUESTED, describeHsm } from '../../cluster/records/api-description.js';
import { KeyspanError } from '../../core/errors.js';
import type { CloudHsmParams } from '../../protocol/aws/cloudhsm.js';
import type { AwsCaller } from '../endpoint/service.js';
import { sourceBackup } from './backups.js';
import { describeClusterWithTags } from './clusters.js';
import { readTags } from './request-tags.js';
import {
  invalidRequest,
  isOwn,
  notFound,
  type CloudHsmParts,
  type Operation,
} from './operation.js';

const RETENTION_DEFAULT_DAYS = 90;
const RETENTION_DAYS = { min: 7, max: 379 };

/** @throws CloudHsmTagException */
export const createCluster: Operation<'CreateCluster'> = async (parts, params, caller) => {
  const tags = params.TagList && readTags(params.TagList);
  const { SourceBackupId } = params;
  const source =
    SourceBackupId === undefined ? undefined : sourceBackup(parts, SourceBackupId, caller);
  const cluster = await parts.control.create({
    account: caller.principal.account,
    region: caller.region,
    hsmType: params.HsmType,
    subnetIds: params.SubnetIds,
    retentionDays: retentionDays(params.BackupRetentionPolicy) ?? RETENTION_DEFAULT_DAYS,
    mode: params.Mode,
    source,
    networkType: params.NetworkType ?? 'IPV4',
  });
  if (tags) await parts.tags.add(cluster.id, tags);
  return { Cluster: await describeClusterWithTags(parts, toClusterView(cluster), JUST_REQUESTED) };
};

/**
 * Creates an operation on one of the caller's clusters.
 * @throws CloudHsmResourceNotFoundException if the cluster does not exist or belongs to someone
 * else
 */
const clusterOperation =
  <P extends { readonly ClusterId: string }, T>(
    work: (parts: CloudHsmParts, cluster: RunningCluster, params: P) => Promise<T>,
  ) =>
  async (parts: CloudHsmParts, params: P, caller: AwsCaller): Promise<T> => {
    const { ClusterId: id } = params;
    const clusters = parts.control.present();
    const cluster = clusters.find(({ record }) => record.id === id && isOwn(record, caller));
    if (!cluster) throw notFound(`Cluster '${id}' does not exist in ${caller.region}.`);
    return await work(parts, cluster, params);
  };

export const createHsm = clusterOperation(
  async ({ control }, cluster, params: CloudHsmParams<'CreateHsm'>) => {
    const { id } = await control.createHsm(cluster, params.AvailabilityZone, params.IpAddress);
    const view = toClusterView(cluster);
    const member = view.members.find(({ record }) => record.id === id);
    if (!member) throw new KeyspanError('CloudHsmServiceException', `HSM '${id}' was deleted.`);
    return { Hsm: describeHsm(view.record, member, JUST_REQUESTED) };
  },
);

export const deleteHsm = clusterOperation(
  async ({ control }, cluster, params: CloudHsmParams<'DeleteHsm'>) => {
    const member = requireMember(cluster, params);
    await control.deleteHsm(cluster, member);
    return { HsmId: member.id };
  },
);

function requireMember(cluster: RunningCluster, params: CloudHsmParams<'DeleteHsm'>): Member {
  const { HsmId, EniId, EniIp } = params;
  const given = [HsmId, EniId, EniIp].filter((value) => value !== undefined);
  if (given.length !== 1) {
    throw invalidRequest('Specify exactly one of HsmId, EniId and EniIp.');
  }
  const member = cluster.members.find(
    ({ id, record }) => id === HsmId || record.eniId === EniId || getEniIp(record) === EniIp,
  );
  if (member) return member;
  throw notFound(`Cluster '${cluster.id}' has no HSM '${given[0]}'.`);
}

export const deleteCluster = clusterOperation(async (parts, cluster) => {
  await parts.control.delete(cluster);
  return { Cluster: await describeClusterWithTags(parts, toClusterView(cluster), JUST_REQUESTED) };
});

export const modifyCluster = clusterOperation(
  async (parts, cluster, params: CloudHsmParams<'ModifyCluster'>) => {
    const { HsmType } = params;
    const days = retentionDays(params.BackupRetentionPolicy);
    if (HsmType === undefined && days === undefined) {
      throw invalidRequest('BackupRetentionPolicy or HsmType is required.');
    }
    if (HsmType !== undefined) await parts.control.changeType(cluster, HsmType);
    if (days !== undefined) await parts.control.setRetention(cluster, days);
    const nowMs = HsmType === undefined ? parts.simulated() : JUST_REQUESTED;
    return { Cluster: await describeClusterWithTags(parts, toClusterView(cluster), nowMs) };
  },
);

export const initializeCluster = clusterOperation(
  async ({ control }, cluster, params: CloudHsmParams<'InitializeCluster'>) => {
    const { SignedCert: signedCert, TrustAnchor: trustAnchor } = params;
    await control.initialize(cluster, { signedCert, trustAnchor });
    const State = shownState(cluster.record, JUST_REQUESTED);
    return { State, StateMessage: getStateMessage(State) };
  },
);

function retentionDays(
  policy: CloudHsmParams<'CreateCluster'>['BackupRetentionPolicy'],
): number | undefined {
  if (policy === undefined) return undefined;
  const days = Number(policy.Value);
  if (policy.Type !== 'DAYS' || policy.Value === undefined) {
    throw invalidRequest('BackupRetentionPolicy must have the Type DAYS and a Value.');
  }
  if (days >= RETENTION_DAYS.min && days <= RETENTION_DAYS.max) return days;
  const { min, max } = RETENTION_DAYS;
  throw invalidRequest(`BackupRetentionPolicy must be ${min} to ${max} days.`);
}
