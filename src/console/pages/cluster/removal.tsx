import type { LiveCluster } from '../../../protocol/console/frames.js';
import { ActionButton } from '../components/action-button.js';
import { nameCluster } from '../state/cluster-name.js';
import { plural } from '../state/format.js';
import { link } from '../state/route.js';
import { changeHsm, deleteCluster, removeLastHsm } from './cluster-actions.js';
import {
  countNeededHsms,
  findDeletionObstacle,
  findRemovalObstacle,
} from '../../../protocol/cloudhsm/removal-rules.js';
import { isChangingType } from '../../../protocol/cloudhsm/usable-states.js';

/** @returns why no HSM can be added or removed, if the cluster is migrating */
export const explainMigration = ({ state }: LiveCluster): string | false =>
  isChangingType(state) && "Wait until the cluster's HSM type has changed.";

export function RemoveHsm({ id, cluster }: { id: string; cluster: LiveCluster }) {
  const isLast = cluster.hsms.length === 1;
  return (
    <ActionButton
      action={isLast ? removeLastHsm(cluster, id) : changeHsm('remove', id)}
      label={`Remove ${id}`}
      blocked={
        explainMigration(cluster) ||
        findRemovalObstacle(cluster.hsms, id) ||
        (isLast && cluster.isForKms && "The cluster's last HSM holds the keys of KMS.")
      }
      confirm={[`Remove ${id}?`, describeRemoval(cluster, id)]}
    >
      Remove
    </ActionButton>
  );
}

/** @returns what a deletion loses if no HSM can take the last backup */
const warnOfOldBackup = ({ hsms }: LiveCluster): string | false =>
  hsms.every(({ state }) => state !== 'ACTIVE') &&
  'No HSM is in service to take a last backup, so this is refused unless an earlier one holds ' +
    'every key. A cluster that you restore from that lacks all later changes to users.';

function describeRemoval(cluster: LiveCluster, id: string): string {
  const { hsms, state } = cluster;
  if (hsms.length > 1) {
    const needed = countNeededHsms(hsms, id);
    const others = needed === 1 ? 'another HSM is' : `${needed} of the others are`;
    return `The cluster keeps its keys and users. The HSM is removed only if ${others} in service.`;
  }
  if (state !== 'ACTIVE') {
    return "The cluster's key goes with its first HSM, so the initialization starts again.";
  }
  const backup =
    warnOfOldBackup(cluster) || 'That one is restored from a backup, which is taken now.';
  return `This is the last HSM, so nothing can use the cluster until you add another. ${backup}`;
}

export function DeleteCluster({ cluster }: { cluster: LiveCluster }) {
  const { id, state, hsms } = cluster;
  const kept =
    state === 'ACTIVE'
      ? ' Its backups stay, and a key store on it stops working until you move it to a restored ' +
        `cluster. ${warnOfOldBackup(cluster) || ''}`
      : '';
  return (
    <ActionButton
      class="danger"
      action={deleteCluster(cluster)}
      blocked={
        explainMigration(cluster) ||
        (state === 'DELETE_IN_PROGRESS' && 'The cluster is being deleted.') ||
        findDeletionObstacle(cluster)
      }
      confirm={[
        `Delete ${id}?`,
        `This deletes ${nameCluster(id)} and ${plural(hsms.length, 'HSM')}.${kept}`,
      ]}
      onDone={() => (location.hash = link('cluster'))}
    >
      Delete cluster
    </ActionButton>
  );
}
