import type { Home } from '../core/home-paths.js';
import { callOperator } from './operator-client.js';

/** A daemon that hangs must not hold up an error that is already known. */
const TIMEOUT_MS = 2_000;

/**
 * The hint for a command that named no cluster, if there are others that may have been meant.
 * @param option how the command names a cluster
 */
export async function suggestOtherClusters(
  home: Home,
  option: '--cluster' | '--cluster-id',
): Promise<string | undefined> {
  const status = await callOperator(home, 'Status', {}, TIMEOUT_MS).catch(() => undefined);
  const others = status?.clusters.filter(({ state }) => state !== 'DELETED') ?? [];
  if (others.length === 0) return undefined;
  const choices = others.map(({ id }) => `${option} ${id}`).join(' or ');
  return status?.cluster
    ? `This used the default cluster, ${status.cluster.id}. If you meant another, add ${choices}.`
    : `There is no default cluster, so add ${choices}.`;
}
