// Chooses the existing cluster that is going to back a new key store.
import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import { sh } from '../../core/text/shell-words.js';
import type { ClusterStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import { findCluster, isForKms } from '../../installation/cluster-selection.js';
import { callOperator } from '../../installation/operator-client.js';
import type { KmsUserOptions } from './kms-user.js';
import type { Turns } from '../turns.js';

export interface ChoiceOptions extends KmsUserOptions {
  /** the key store's name */
  readonly name: string;
  readonly region?: string;
}

export const fetchStatus = ({ home }: ChoiceOptions): Promise<InstallationStatus> =>
  callOperator(findHome(home), 'Status');

/** Chooses a cluster and takes its turn. The status is from after that. */
export async function reserveCluster(
  options: ChoiceOptions,
  turns: Turns,
): Promise<{ status: InstallationStatus; free: ClusterStatus | undefined }> {
  if (options.cluster !== undefined) {
    await turns.take('cluster', options.cluster);
    const status = await fetchStatus(options);
    return { status, free: findGivenCluster(status, options.cluster) };
  }
  // each repetition means that another command has taken one of the unused clusters
  for (;;) {
    // in this order, a command that ends in between has either its turn or its store listed
    const isTaken = await turns.findTaken('cluster');
    const before = await fetchStatus(options);
    const free = chooseUnusedCluster(options, before, isTaken);
    if (!free) return { status: before, free };
    if (!(await turns.takeIfFree('cluster', free.id))) continue;
    const status = await fetchStatus(options);
    if (!backsKeyStore(status, free.id)) return { status, free };
  }
}

const backsKeyStore = ({ keyStores = [] }: InstallationStatus, id: string): boolean =>
  keyStores.some(({ cluster }) => cluster === id);

function findGivenCluster(status: InstallationStatus, id: string): ClusterStatus {
  if (!isForKms(status, id)) return findCluster(status, id);
  throw new KeyspanError(
    'KeyspanUsage',
    `KMS keeps its own keys in ${id}, so a key store needs another cluster. Omit --cluster.`,
  );
}

/** The only active cluster that backs nothing yet and that no other command has, if any. */
function chooseUnusedCluster(
  { name, region }: ChoiceOptions,
  status: InstallationStatus,
  isTaken: (cluster: string) => boolean,
): ClusterStatus | undefined {
  const { clusters, keyStores = [] } = status;
  const isUsed = (one: string): boolean =>
    isForKms(status, one) || backsKeyStore(status, one) || isTaken(one);
  const unused = clusters.filter((one) => !isUsed(one.id) && one.region === (region ?? one.region));
  const [first, ...others] = unused.filter(({ state }) => state === 'ACTIVE');
  if (first && others.length === 0) return first;
  if (first) {
    const choices = [first, ...others].map((one) => `--cluster ${one.id}`).join(' or ');
    throw new KeyspanError(
      'KeyspanUsage',
      `Several clusters could back the key store. Add ${choices}.`,
    );
  }
  const existing = keyStores.find(
    (store) => store.name === name && store.region === (region ?? store.region),
  );
  if (existing) {
    const next = ' To connect it, run: ' + sh`keyspan key-store connect ${existing.id}`;
    const advice = existing.state === 'CONNECTED' ? '' : next;
    throw new KeyspanError('KeyspanUsage', `A key store named ${name} already exists.${advice}`);
  }
  return undefined;
}
