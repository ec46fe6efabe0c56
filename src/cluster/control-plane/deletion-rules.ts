// When the CloudHSM API refuses to delete an HSM or a cluster.
import { KMS_PURPOSE } from '../keys/key-ledger.js';
import { isActivated, shownState } from '../records/cluster-states.js';
import type { Member } from '../records/member.js';
import type { RunningCluster } from '../running-cluster.js';
import { refused, wrongState } from './refusals.js';
import { isChangingType } from '../../protocol/cloudhsm/usable-states.js';

/** @throws KeyspanError CloudHsmInvalidRequestException */
export function checkHsmDeletion(
  cluster: RunningCluster,
  { id, record }: Member,
  nowMs: number,
): void {
  const state = shownState(cluster.record, nowMs);
  if (isChangingType(state)) throw wrongState(cluster.record, state);
  if (record.leaveMs !== null) throw refused(`HSM '${id}' is being deleted already.`);
  const staying = cluster.members.filter((member) => member.record.leaveMs === null);
  if (staying.length === 1) checkLastHsm(cluster);
}

function checkLastHsm(cluster: RunningCluster): void {
  const { record, members } = cluster;
  const isEmpty = members.every((member) => !member.record.joined);
  if (record.restoreFrom !== null && isActivated(record) && !isEmpty) {
    throw refused(`Cluster '${record.id}' is being restored: its HSM cannot be deleted yet.`);
  }
  const use = findUse(cluster);
  if (use) throw refused(`Cluster '${record.id}' ${use}: its last HSM cannot be deleted.`);
}

/** @throws KeyspanError CloudHsmInvalidRequestException */
export function checkClusterDeletion(cluster: RunningCluster): void {
  const { record, members } = cluster;
  const use = findUse(cluster);
  if (use) throw refused(`Cluster '${record.id}' ${use} and cannot be deleted.`);
  if (members.length > 0) {
    throw refused(`Cluster '${record.id}' still contains HSMs. Delete them first.`);
  }
  if (record.state === 'DELETE_IN_PROGRESS') throw wrongState(record, record.state);
}

/** Says how Keyspan itself depends on the cluster, if it does. */
function findUse(cluster: RunningCluster): string | undefined {
  if (backsKms(cluster)) return 'backs KMS keys';
  const hasTokens =
    cluster.record.origin === 'installation' && cluster.partitions.list().length > 0;
  return hasTokens ? 'holds tokens of the softhsm profile' : undefined;
}

/** Whether the cluster holds live keys for KMS. */
const backsKms = ({ ledger, holdsKmsKeys }: RunningCluster): boolean =>
  holdsKmsKeys &&
  [...ledger.all().values()].some(
    ({ state, purpose }) => state === 'live' && purpose === KMS_PURPOSE,
  );
