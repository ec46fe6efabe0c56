// Fits the status's advice on kmsuser to a cluster whose changes to users need a quorum.
import type { ServedCluster } from '../cluster/served-cluster.js';
import { quorumValues } from '../cluster/users/quorum.js';
import { deadlineIn, within } from '../core/deadline.js';
import { LIMITS } from '../core/limits.js';
import type { KeyTrouble } from '../protocol/keyspan/key-actions.js';
import {
  adviseOnKmsUser,
  findKmsUserChange,
  findTrouble,
  type KeyStoreSummary,
} from '../protocol/keyspan/key-stores.js';

interface Advised {
  readonly keyStores: readonly KeyStoreSummary[];
  readonly keyTroubles: readonly KeyTrouble[];
}

/** Only the HSMs know the quorum, so they are asked only if the answer changes the advice. */
async function needsApproval(
  store: KeyStoreSummary,
  clusters: readonly ServedCluster[],
): Promise<boolean> {
  const cluster = clusters.find(({ id }) => id === store.cluster);
  const needsChange = findKmsUserChange(store.error ?? '') ?? findTrouble(store, 'login-refused');
  if (!cluster || !needsChange) return false;
  const deadline = deadlineIn(LIMITS.status_search_wait_ms);
  return await within(quorumValues(cluster.members), deadline, 'reading the quorum values').then(
    ({ user }) => user !== 1,
    // the status must also work while no HSM answers
    () => false,
  );
}

export async function fitToQuorums(
  { keyStores, keyTroubles }: Advised,
  clusters: readonly ServedCluster[],
): Promise<Advised> {
  const answers = await Promise.all(keyStores.map((store) => needsApproval(store, clusters)));
  const guarded = keyStores.filter((_, at) => answers[at]);
  const fit = (trouble: KeyTrouble): KeyTrouble => {
    const store = guarded.find(({ id }) => id === trouble.keyStore);
    if (!store || trouble.cause !== 'login-refused') return trouble;
    const { text, commands } = adviseOnKmsUser(
      { ...store, needsApproval: true },
      trouble.advice ?? '',
    );
    return { ...trouble, advice: text, commands };
  };
  const mark = (store: KeyStoreSummary): KeyStoreSummary => ({
    ...store,
    ...(store.troubles && { troubles: store.troubles.map(fit) }),
    ...(guarded.includes(store) && { needsApproval: true }),
  });
  return { keyStores: keyStores.map(mark), keyTroubles: keyTroubles.map(fit) };
}
