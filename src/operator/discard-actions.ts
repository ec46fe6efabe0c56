// `keyspan cluster discard-lost`.
import type { Events } from '../audit/events.js';
import type { Kms } from '../aws/kms/kms.js';
import type { Clusters } from '../cluster/clusters.js';
import type { Recovery } from '../cluster/recovery/recovery.js';
import { describeLost, listUnavailable } from '../cluster/repair/lost-keys.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import { KeyspanError } from '../core/errors.js';
import type { HsmKeyId } from '../core/ids.js';
import { summarizePlan } from '../core/recovery/recovery-advice.js';
import type { LostKey } from '../protocol/keyspan/repair-actions.js';
import { selectCluster } from './cluster-actions.js';
import { nameLostKeys } from './diagnosis/key-troubles.js';
import type { OperatorHandlers } from './server.js';

interface DiscardParts {
  readonly kms: Kms;
  readonly clusters: Clusters;
  readonly recovery: Recovery;
  readonly events: Events;
}

export function discardHandlers(parts: DiscardParts) {
  return {
    ClusterDiscardLost: async ({ cluster: id, keyVersion }) => {
      const cluster = selectCluster(parts.clusters, id);
      const discarded = keyVersion
        ? await discardVersion(parts, cluster, keyVersion)
        : await discardAll(parts, cluster);
      for (const { key } of discarded) {
        parts.events.operatorEvent({ action: 'cluster discard-lost', target: key });
      }
      return { discarded };
    },
  } satisfies Partial<OperatorHandlers>;
}

async function discardAll(
  { kms, recovery }: DiscardParts,
  cluster: RunningCluster,
): Promise<LostKey[]> {
  let located: LostKey[] = [];
  const approve = async (lost: readonly LostKey[]): Promise<void> => {
    located = await recovery.losses.locate(cluster, nameLostKeys(kms, lost));
    // a backup keeps a discarded key usable in another cluster, but an old token does not
    const unsaved = located.filter(({ backup }) => !backup).map(({ key }) => key as HsmKeyId);
    const plan = await recovery.losses.plan(cluster, unsaved);
    if (plan.step !== 'copy-keys' && plan.step !== 'open-sources') return;
    const advice = summarizePlan(plan, { cluster: cluster.id });
    const message = `Nothing was discarded, because what is lost may still return. ${advice}`;
    throw new KeyspanError('KeyspanRefused', message);
  };
  await cluster.membership.discardLost({ holdsKmsKeys: cluster.holdsKmsKeys, approve });
  return located;
}

/** @throws KeyspanError KeyspanRefused unless the version is lost, and was searched for in vain */
async function discardVersion(
  { kms, recovery }: DiscardParts,
  cluster: RunningCluster,
  version: HsmKeyId,
): Promise<LostKey[]> {
  await cluster.requireCurrentStore();
  if (!(await listUnavailable(cluster)).includes(version)) {
    const message = `${cluster.id} has not lost ${version}. \`keyspan cluster check\` has the ids.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const plan = await recovery.losses.plan(cluster, [version]);
  if (plan.step !== 'give-up' && plan.step !== 'put-backups-back') {
    const advice = summarizePlan(plan, { cluster: cluster.id });
    throw new KeyspanError('KeyspanRefused', `${version} was kept. ${advice}`);
  }
  const named = nameLostKeys(kms, describeLost([version], cluster.ledger.all()));
  // a related cluster may have the same key, and keeps it
  const isHere = ({ vault }: { vault: string }): boolean => vault === cluster.id;
  const materials = kms.inventory.findMaterials(({ hsmKey }) => hsmKey === version);
  const owners = kms.inventory.findOwners(materials);
  await kms.discardVersion(owners.filter((owner) => owner.materials.every(isHere)));
  await cluster.repair();
  return named;
}
