import { LIMITS } from '../../core/limits.js';
import { markPremature } from '../../core/tasks/required-waits.js';
import { retryOnConflict } from '../../store/change.js';
import { dueAt, isActivated, shownState } from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { Member } from '../records/member.js';
import { newHsm } from '../records/new-hsm.js';
import type { NewHsm } from '../repair/membership.js';
import type { RunningCluster } from '../running-cluster.js';
import { listCounted, type CreationContext } from './options.js';
import { refused, wrongState } from './refusals.js';
import { isChangingType } from '../../protocol/cloudhsm/usable-states.js';
import { readSourceBackup } from './source-backup.js';

interface HsmRequest {
  readonly az: string;
  /** the requested address */
  readonly ip: string | undefined;
}

/** @throws KeyspanError CloudHsmInvalidRequestException */
export async function createHsm(
  cluster: RunningCluster,
  wanted: HsmRequest,
  context: CreationContext,
): Promise<Member> {
  // check early as well, before waiting for another HSM to finish joining
  checkCapacity(cluster, context);
  const id = await retryOnConflict(() =>
    cluster.membership.enter(() => placeHsm(cluster, wanted, context)),
  );
  context.hsmAdded();
  return cluster.member(id);
}

async function placeHsm(
  cluster: RunningCluster,
  { az, ip }: HsmRequest,
  context: CreationContext,
): Promise<NewHsm> {
  const { clusters, placement, steady, timeScale } = context;
  checkCapacity(cluster, context);
  const { record } = cluster;
  const subnetId = record.subnets[az];
  if (subnetId === undefined) throw refused(`Cluster '${record.id}' has no subnet in ${az}.`);
  if (context.zonesWithoutCloudHsm?.includes(az)) {
    throw refused(`CloudHSM is not available in ${az} (the setting zonesWithoutCloudHsm).`);
  }
  // fail now if the backup is unusable, because the HSM could never become active
  if (record.restoreFrom !== null) await readSourceBackup(context.backups, record.restoreFrom);
  if (ip !== undefined) requireUnused(record, ip, context);
  const taken = clusters.takenEnis();
  const { place, ...placed } = await (await placement()).placeHsm(record, { subnetId, ip, taken });
  const readyMs = dueAt('createHsm', steady(), timeScale);
  return { ...placed, record: { ...newHsm({ az, subnetId, ...place }), readyMs } };
}

function requireUnused({ vpcId }: ClusterRecord, ip: string, context: CreationContext): void {
  const neighbours = context.listPresent().filter(({ record }) => record.vpcId === vpcId);
  const hsms = neighbours.flatMap(({ members }) => members);
  if (hsms.some(({ record }) => record.privateIp === ip)) {
    throw refused(`The IpAddress ${ip} is already in use.`);
  }
}

function checkCapacity(cluster: RunningCluster, context: CreationContext): void {
  const { clusters, quotas, steady } = context;
  const { record, members } = cluster;
  const state = shownState(record, steady());
  if (isChangingType(state) || state === 'CREATE_IN_PROGRESS') {
    throw markPremature(wrongState(record, state));
  }
  const leaving = members.filter((member) => member.record.leaveMs !== null).length;
  if (state !== 'ACTIVE' && members.length > 0) {
    const message = 'already contains an HSM but has not yet been fully activated';
    const error = refused(`Cluster '${record.id}' ${message}`);
    throw isActivated(record) || leaving === members.length ? markPremature(error) : error;
  }
  if (state !== 'ACTIVE' && state !== 'UNINITIALIZED') throw wrongState(record, state);
  if (members.length >= LIMITS.hsms_per_cluster_max) {
    const error = refused(`A cluster can have at most ${LIMITS.hsms_per_cluster_max} HSMs.`);
    throw leaving > 0 ? markPremature(error) : error;
  }
  const counted = listCounted(record, context).flatMap((other) => other.members).length;
  if (record.origin === 'caller' && counted >= quotas.hsms) {
    const message = `The account has reached its quota of ${quotas.hsms} HSMs in ${record.region}.`;
    throw counted - leaving < quotas.hsms ? markPremature(refused(message)) : refused(message);
  }
  clusters.checkCapacity();
}
