import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import { isHsmId } from '../core/ids.js';
import { findHome } from '../home/find-home.js';
import type { ClusterStatus, HsmStatus, InstallationStatus } from '../protocol/keyspan/operator.js';
import { findStatus } from './operator-client.js';
import type { ClusterOptions } from '../terminal/global-options.js';

/** All clusters, the default cluster first. */
export const listClusters = ({ cluster, clusters }: InstallationStatus): ClusterStatus[] => [
  ...(cluster ? [cluster] : []),
  ...clusters,
];

/** @throws KeyspanError KeyspanUsage */
export function findCluster(status: InstallationStatus, id: string): ClusterStatus {
  const found = listClusters(status).find((cluster) => cluster.id === id);
  if (found) return found;
  throw new KeyspanError('KeyspanUsage', `there is no cluster ${id}`, withKind('unknown-cluster'));
}

/** Whether KMS keeps its own keys in a cluster: the default cluster, or that of a region. */
export const isForKms = ({ cluster, settings }: InstallationStatus, id: string): boolean =>
  id === cluster?.id || Object.values(settings?.['regions'] ?? {}).includes(id);

/**
 * Finds the id of the HSM that a user means by a zone, a zone's letter or the start of an id. It
 * looks in the cluster of `--cluster`, or else in the default cluster, or else in all.
 * @returns the name unchanged if nothing matches, so that the command reports it as before
 * @throws KeyspanError KeyspanUsage if several HSMs match, or none in the named cluster
 */
export async function resolveHsm(options: ClusterOptions, name: string): Promise<string> {
  const { cluster: id } = options;
  if (isHsmId(name) && id === undefined) return name;
  const status = await findStatus(findHome(options.home));
  return status ? matchHsm(status, name, id) : name;
}

/** Like `resolveHsm`, for a status that the caller has. */
export function matchHsm(status: InstallationStatus, name: string, id?: string): string {
  const all = listClusters(status);
  const usual = isIdPrefix(name) || !status.cluster ? all : [status.cluster];
  const clusters = id === undefined ? usual : [findCluster(status, id)];
  const found = clusters.flatMap(({ hsms }) => hsms).filter((hsm) => isNamed(hsm, name));
  if (found.length > 1) {
    const ids = found.map((hsm) => hsm.id).join(', ');
    throw new KeyspanError('KeyspanUsage', `"${name}" matches several HSMs: ${ids}`);
  }
  if (found[0] || id === undefined) return found[0]?.id ?? name;
  throw new KeyspanError(
    'KeyspanUsage',
    `there is no HSM ${name} in ${id}`,
    withKind('unknown-hsm'),
  );
}

const isIdPrefix = (name: string): boolean => /^hsm-./.test(name);

const isNamed = ({ id, az }: HsmStatus, name: string): boolean =>
  isIdPrefix(name) ? id.startsWith(name) : az === name || az.at(-1) === name;
