import { unknownCluster } from '../../cluster/control-plane/refusals.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { explainRefusedType } from '../../cluster/control-plane/hsm-types.js';
import { getEniIp } from '../../cluster/records/cluster.js';
import type { Member } from '../../cluster/records/member.js';
import { toClusterView } from '../../cluster/clusters.js';
import { getStateMessage, shownState } from '../../cluster/records/cluster-states.js';
import { JUST_REQUESTED, describeHsm } from '../../cluster/records/api-description.js';
import { KeyspanError } from '../../core/errors.js';
import { on, TAGS } from '../../auth/policies/service-authorization.js';
import * as field from '../../protocol/aws/cloudhsm.js';
import { list, oneOf, required } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { noteMissedChanges, sourceBackup } from './backups.js';
import { noteRefusedChain } from './certificate-rule.js';
import { describeClusterWithTags } from './clusters.js';
import { applyModeRule } from './mode-rule.js';
import { readTags } from './request-tags.js';
import { applySubnetRule } from './subnet-rule.js';
import {
  action,
  invalidRequest,
  isOwn,
  notFound,
  type CloudHsmParts,
  type CloudHsmActions,
} from './operation.js';

const RETENTION_DEFAULT_DAYS = 90;
const RETENTION_DAYS = { min: 7, max: 379 };

export const LIFECYCLE_ACTIONS: CloudHsmActions = {
  /** @throws CloudHsmTagException */
  CreateCluster: action({
    request: {
      BackupRetentionPolicy: field.RETENTION,
      HsmType: required(field.HSM_TYPE),
      SourceBackupId: field.BACKUP_ARN,
      SubnetIds: required(list(field.SUBNET_ID, { min: 1, max: 10 })),
      NetworkType: field.NETWORK_TYPE,
      TagList: field.TAG_LIST,
      Mode: field.MODE,
    },
    response: { Cluster: field.CLUSTER },
    // of the source backup, if there is one
    access: { ...on.backup(...TAGS), tagging: 'TagResource' },
    reason: (error, { HsmType }) => explainRefusedType(error, HsmType),
    run: async (parts, params, caller, call) => {
      applyModeRule(parts, { caller, call }, params);
      const { account } = caller.principal;
      const tags = params.TagList && readTags(params.TagList);
      const { SourceBackupId } = params;
      const source =
        SourceBackupId === undefined ? undefined : sourceBackup(parts, SourceBackupId, caller);
      const cluster = await parts.control.create({
        account,
        region: caller.region,
        hsmType: params.HsmType,
        subnetIds: params.SubnetIds,
        checkPlainSubnets: (ids) => applySubnetRule(parts, { caller, call }, ids),
        retentionDays: retentionDays(params.BackupRetentionPolicy) ?? RETENTION_DEFAULT_DAYS,
        mode: params.Mode,
        source,
        networkType: params.NetworkType ?? 'IPV4',
      });
      if (source) await noteMissedChanges(parts, source, { call, use: 'restoring' });
      // the first cluster of an account creates CloudHSM's service-linked role
      await parts.identities?.linkService?.(account, 'cloudhsm.amazonaws.com', parts.simulated());
      if (tags) await parts.tags.add(cluster.id, tags);
      const whole = await describeClusterWithTags(parts, toClusterView(cluster), JUST_REQUESTED);
      // AWS's guide shows this field, but its recorded responses lack it
      const { SecurityGroup: _, ...early } = whole;
      return { Cluster: parts.waits ? early : whole };
    },
  }),
  CreateHsm: action({
    request: {
      ClusterId: required(field.CLUSTER_ID),
      AvailabilityZone: required(field.EXTERNAL_AZ),
      IpAddress: field.IP_ADDRESS,
    },
    response: { Hsm: field.HSM },
    access: on.cluster(),
    run: async (parts, params, caller, { requestId }) => {
      const cluster = requireCluster(parts, params.ClusterId, caller);
      const created = await parts.control.createHsm(
        cluster,
        params.AvailabilityZone,
        params.IpAddress,
      );
      created.hasFailedCreation = parts.faults?.failsLater(requestId) === true;
      const { id } = created;
      const view = toClusterView(cluster);
      const member = view.members.find(({ record }) => record.id === id);
      if (!member) throw new KeyspanError('CloudHsmServiceException', `HSM '${id}' was deleted.`);
      const whole = describeHsm(view.record, member, JUST_REQUESTED);
      // AWS's guide shows these fields, but its recorded responses lack them
      const { EniId: _id, EniIp: _ip, ...early } = whole;
      return { Hsm: parts.waits ? early : whole };
    },
  }),
  DeleteHsm: action({
    request: {
      ClusterId: required(field.CLUSTER_ID),
      HsmId: field.HSM_ID,
      EniId: field.ENI_ID,
      EniIp: field.IP_ADDRESS,
    },
    response: { HsmId: field.HSM_ID },
    access: on.everything,
    run: async (parts, params, caller) => {
      const cluster = requireCluster(parts, params.ClusterId, caller);
      const member = requireMember(cluster, params);
      await parts.control.deleteHsm(cluster, member);
      return { HsmId: member.id };
    },
  }),
  DeleteCluster: action({
    request: { ClusterId: required(field.CLUSTER_ID) },
    response: { Cluster: field.CLUSTER },
    access: on.cluster(),
    run: async (parts, params, caller) => {
      const cluster = requireCluster(parts, params.ClusterId, caller);
      await parts.control.delete(cluster);
      return {
        Cluster: await describeClusterWithTags(parts, toClusterView(cluster), JUST_REQUESTED),
      };
    },
  }),
  ModifyCluster: action({
    request: {
      HsmType: field.HSM_TYPE,
      BackupRetentionPolicy: field.RETENTION,
      ClusterId: required(field.CLUSTER_ID),
    },
    response: { Cluster: field.CLUSTER },
    access: on.cluster(),
    run: async (parts, params, caller) => {
      const cluster = requireCluster(parts, params.ClusterId, caller);
      const { HsmType } = params;
      const days = retentionDays(params.BackupRetentionPolicy);
      if (HsmType === undefined && days === undefined) {
        throw invalidRequest('BackupRetentionPolicy or HsmType is required.');
      }
      if (HsmType !== undefined) await parts.control.changeType(cluster, HsmType);
      if (days !== undefined) await parts.control.setRetention(cluster, days);
      const nowMs = HsmType === undefined ? parts.steady() : JUST_REQUESTED;
      return { Cluster: await describeClusterWithTags(parts, toClusterView(cluster), nowMs) };
    },
  }),
  InitializeCluster: action({
    request: {
      ClusterId: required(field.CLUSTER_ID),
      SignedCert: required(field.CERT),
      TrustAnchor: required(field.CERT),
    },
    response: { State: oneOf(...field.CLUSTER_STATES), StateMessage: field.STATE_MESSAGE },
    access: on.cluster(),
    run: async (parts, params, caller, call) => {
      const cluster = requireCluster(parts, params.ClusterId, caller);
      const { SignedCert: signedCert, TrustAnchor: trustAnchor } = params;
      await parts.control.initialize(cluster, { signedCert, trustAnchor });
      noteRefusedChain(call, { signedCert, trustAnchor });
      const State = shownState(cluster.record, JUST_REQUESTED);
      return { State, StateMessage: getStateMessage(State) };
    },
  }),
};

/** @throws CloudHsmResourceNotFoundException if it does not exist or belongs to someone else */
function requireCluster({ control }: CloudHsmParts, id: string, caller: AwsCaller): RunningCluster {
  const cluster = control.present().find(({ record }) => record.id === id && isOwn(record, caller));
  if (cluster) return cluster;
  throw unknownCluster(id, caller.region);
}

function requireMember(
  cluster: RunningCluster,
  { HsmId, EniId, EniIp }: Partial<Record<'HsmId' | 'EniId' | 'EniIp', string>>,
): Member {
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

function retentionDays(
  policy: { readonly Type?: string; readonly Value?: string } | undefined,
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
