import { createHash } from 'node:crypto';
import { FAILED_CREATION } from '../../core/faults/failed-states.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import type {
  CloudHsmCertificates,
  CloudHsmCluster,
  CloudHsmHsm,
} from '../../protocol/aws/cloudhsm.js';
import { getEniIp, type ClusterRecord, type HsmRecord } from './cluster.js';
import {
  isBeingCreated,
  getStateMessage,
  shownHsmType,
  shownState,
  type ShownClusterState,
} from './cluster-states.js';
import type { ResourceTag } from './resource-tags.js';

/** A cluster with its HSMs. */
export interface ClusterView {
  readonly record: ClusterRecord;
  readonly members: readonly MemberView[];
}

export interface MemberView {
  readonly record: HsmRecord;
  readonly state: HsmState;
  readonly isLeaving: boolean;
  /** whether the HSM has never been active */
  readonly isNew: boolean;
  /** see `Member` */
  readonly hasFailedCreation?: boolean;
}

/**
 * The time to use when describing a request that was just accepted, so that its step shows as in
 * progress even if it takes no time.
 */
export const JUST_REQUESTED = -Infinity;

/**
 * Builds the CloudHSM V2 API's Cluster object for a given steady time.
 * @param rewoundMs converts steady time to a date
 */
export function describeCluster(
  { record, members }: ClusterView,
  tags: readonly ResourceTag[],
  nowMs: number,
  rewoundMs = 0,
): CloudHsmCluster {
  const state = shownState(record, nowMs);
  const message = getStateMessage(state);
  const isRolledBack = record.formerHsmType === null && state !== 'ROLLBACK_IN_PROGRESS';
  const hasOnlyFailedHsms = members.length > 0 && members.every((hsm) => hsm.hasFailedCreation);
  const lacksCsr = hasOnlyFailedHsms && record.certificate === null;
  return {
    BackupPolicy: 'DEFAULT',
    BackupRetentionPolicy: { Type: 'DAYS', Value: String(record.retentionDays) },
    Certificates: lacksCsr ? {} : describeCertificates(record, state),
    ClusterId: record.id,
    ...(record.createdMs !== null && { CreateTimestamp: record.createdMs / 1_000 }),
    Hsms: members.map((member) => describeHsm(record, member, nowMs)),
    HsmType: record.hsmType,
    ...(record.rollbackUntilMs !== null &&
      !isRolledBack && {
        HsmTypeRollbackExpiration: (record.rollbackUntilMs - rewoundMs) / 1_000,
      }),
    Mode: record.mode,
    NetworkType: record.networkType,
    SecurityGroup: record.securityGroupId ?? deriveSecurityGroupId(record.id),
    ...(record.sourceBackupId !== null && { SourceBackupId: record.sourceBackupId }),
    State: state,
    ...(message !== undefined && { StateMessage: message }),
    SubnetMapping: record.subnets,
    TagList: tags.map(({ key: Key, value: Value }) => ({ Key, Value })),
    VpcId: record.vpcId,
  };
}

/** Builds the CloudHSM V2 API's Hsm object for a given steady time. */
export function describeHsm(
  cluster: ClusterRecord,
  member: MemberView,
  nowMs: number,
): CloudHsmHsm {
  const { record } = member;
  const state = computeHsmState(cluster, member, nowMs);
  const message = getHsmStateMessage(member, state);
  return {
    AvailabilityZone: record.az,
    ClusterId: cluster.id,
    SubnetId: record.subnetId,
    EniId: record.eniId,
    EniIp: getEniIp(record),
    HsmId: record.id,
    HsmType: shownHsmType(cluster, record.id, nowMs),
    State: state,
    ...(message !== undefined && { StateMessage: message }),
  };
}

const WITHDRAWN_DELETION =
  'Keyspan withdrew the deletion of this HSM to save keys and users. ' +
  'AWS may delete such an HSM, and lose them. ' +
  'At the time of the deletion, this was the reason, which may no longer apply:';

function getHsmStateMessage(member: MemberView, state: CloudHsmHsm['State']): string | undefined {
  const { removalRefusal: why } = member.record;
  if (state === 'DELETE_IN_PROGRESS') {
    return why ? `The HSM cannot be deleted yet. ${why}` : undefined;
  }
  const withdrawal = why ? `${WITHDRAWN_DELETION} ${why}` : undefined;
  if (state !== 'DEGRADED') return withdrawal ?? (state === 'ACTIVE' ? 'HSM created.' : undefined);
  const cause = member.hasFailedCreation ? FAILED_CREATION : `The HSM is ${member.state}.`;
  return withdrawal ? `${cause} ${withdrawal}` : cause;
}

/**
 * Maps an HSM to one of AWS's five states. An HSM that cannot currently serve requests is DEGRADED.
 */
function computeHsmState(
  cluster: ClusterRecord,
  { record, state, isLeaving, isNew, hasFailedCreation }: MemberView,
  nowMs: number,
): NonNullable<CloudHsmHsm['State']> {
  if (isLeaving || record.leaveMs !== null) return 'DELETE_IN_PROGRESS';
  if (isBeingCreated(cluster, record, nowMs)) return 'CREATE_IN_PROGRESS';
  if (state === 'ACTIVE') return hasFailedCreation ? 'DEGRADED' : 'ACTIVE';
  // an HSM that has joined but has never been active is still being created
  return record.joined && !isNew ? 'DEGRADED' : 'CREATE_IN_PROGRESS';
}

/**
 * Returns the CSR and its certificates or, once the cluster is claimed, only the cluster's
 * certificate.
 */
function describeCertificates(
  { certificate, ceremony }: ClusterRecord,
  state: ShownClusterState,
): CloudHsmCertificates {
  if (certificate !== null) {
    return state === 'INITIALIZE_IN_PROGRESS' ? {} : { ClusterCertificate: certificate };
  }
  if (!ceremony) return {};
  return {
    ClusterCsr: ceremony.csr,
    HsmCertificate: ceremony.hsmCertificate,
    AwsHardwareCertificate: ceremony.awsHardwareCertificate,
    ManufacturerHardwareCertificate: ceremony.manufacturerHardwareCertificate,
  };
}

/** Makes up the security group of a cluster whose subnets EC2 does not know. */
const deriveSecurityGroupId = (cluster: string): string =>
  `sg-${createHash('sha256').update(cluster).digest('hex').slice(0, 17)}`;
