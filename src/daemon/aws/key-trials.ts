// The trial of a key store's KMS keys, for a review. It comes from the diagnosis that
// `key-store show` uses, so no key is used and no login is attempted.
import type { Kms } from '../../aws/kms/kms.js';
import { diagnoseKey, diagnoseMaterial } from '../../cluster/keys/key-diagnosis.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Item } from '../../verdicts/review/outputs.js';
import type { KeySummary } from '../../protocol/keyspan/key-actions.js';

type TriedKey = Item<'trials'>['Keys'][number];

function diagnose(
  { inventory }: Kms,
  cluster: ServedCluster,
  { arn, state }: KeySummary,
): TriedKey {
  const untried = { KeyArn: arn, Result: 'untried', Reason: state } as const;
  if (state !== 'Enabled' && state !== 'Disabled') return untried;
  const key = inventory.findByArn(arn);
  // a key in a key store cannot be rotated, so it has only one material
  const [material] = key ? inventory.listHeldMaterials(key) : [];
  const trouble = material && diagnoseMaterial(cluster, material.hsmKey);
  if (!material || trouble === 'material-lost') return { KeyArn: arn, Result: 'missing' };
  if (trouble) return { KeyArn: arn, Result: 'failed', Reason: trouble };
  if (state === 'Disabled') return untried;
  const cause = diagnoseKey(cluster, material.hsmKey);
  if (cause) return { KeyArn: arn, Result: 'untried', Reason: cause };
  return { KeyArn: arn, Result: 'working' };
}

/** @returns undefined if the cluster backs no key store */
export async function diagnoseStoreKeys(
  kms: Kms,
  cluster: ServedCluster,
): Promise<Item<'trials'> | undefined> {
  const store = kms
    .listKeyStores()
    .find(({ place }) => place.type === 'AWS_CLOUDHSM' && place.cluster === cluster.id);
  if (!store) return undefined;
  await cluster.ledger.refresh();
  const { keys } = kms.inventory.list({ keyStore: store.id, limit: Infinity });
  return {
    CustomKeyStoreId: store.id,
    CloudHsmClusterId: cluster.id,
    Keys: keys.map((key) => ({
      ...diagnose(kms, cluster, key),
      CreationDate: Date.parse(key.created) / 1_000,
    })),
  };
}
