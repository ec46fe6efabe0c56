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
import type { InstallationStatus } from '../protocol/keyspan/operator.js';

function needsUserChange(
  { cluster, clusters }: InstallationStatus,
  store: KeyStoreSummary,
): boolean {
  if (findKmsUserChange(store.error ?? '') ?? findTrouble(store, 'login-refused')) return true;
  const shown = [cluster ?? [], clusters].flat().find(({ id }) => id === store.cluster);
  return shown?.hsms.some(({ kmsUserLocked }) => kmsUserLocked) ?? false;
}

async function hasUserQuorum(cluster: ServedCluster | undefined): Promise<boolean> {
  if (!cluster) return false;
  const deadline = deadlineIn(LIMITS.status_search_wait_ms);
  return await within(quorumValues(cluster.members), deadline, 'reading the quorum values').then(
    ({ user }) => user !== 1,
    // the status must also work while no HSM answers
    () => false,
  );
}

/** Only the HSMs know the quorum, so they are asked only if the answer changes the advice. */
export async function fitToQuorums(
  status: InstallationStatus,
  clusters: readonly ServedCluster[],
): Promise<InstallationStatus> {
  const { keyStores = [], keyTroubles } = status;
  const broken = keyStores.filter((store) => needsUserChange(status, store));
  const answers = await Promise.all(
    broken.map((store) => hasUserQuorum(clusters.find(({ id }) => id === store.cluster))),
  );
  const guarded = broken.filter((_, at) => answers[at]);
  if (guarded.length === 0) return status;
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
  return {
    ...status,
    keyStores: keyStores.map(mark),
    ...(keyTroubles && { keyTroubles: keyTroubles.map(fit) }),
  };
}
