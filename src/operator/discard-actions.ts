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
  const describe = (lost: readonly LostKey[]): Promise<LostKey[]> =>
    recovery.losses.locate(cluster, nameLostKeys(kms, lost));
  // the search for earlier versions needs the entries that are about to be deleted
  const { lostKeys = [] } = await cluster.check(false);
  const known = new Map((await describe(lostKeys)).map((lost) => [lost.key, lost]));
  const found = await describe(await cluster.membership.discardLost(cluster));
  return found.map((lost) => known.get(lost.key) ?? lost);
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
