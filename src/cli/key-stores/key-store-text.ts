import { line, printable } from '../../core/text/printable-text.js';
import {
  describeProxyTrouble,
  findRepair,
  type KeyStoreSummary,
} from '../../protocol/keyspan/key-stores.js';
import { findRevival } from '../../steps/next-step.js';
import type { ClusterStatus } from '../../protocol/keyspan/operator.js';
import { table } from '../../terminal/output.js';

export const keyStoreTable = (stores: readonly KeyStoreSummary[]): string =>
  table(
    ['KEY STORE', 'NAME', 'STATE', 'BACKED BY', 'REGION', 'ACCOUNT'],
    stores.map(({ id, name, state, cluster, proxy, region, account }) => [
      id,
      name,
      state,
      cluster ?? proxy ?? '-',
      region,
      account,
    ]),
  );

/**
 * Explains why the keys of a store cannot be used although it was told to connect.
 * @returns a paragraph with the repair, or nothing
 */
export function describeTrouble(
  store: KeyStoreSummary,
  clusters: readonly ClusterStatus[],
): string[] {
  const { name, state, error = '' } = store;
  const repair = findRepair(store);
  const ofProxy = [describeProxyTrouble(store) ?? []].flat().map(printable);
  if (repair) {
    const heading = line`The key store ${name} is ${state} with ${error}.`;
    return ['', heading, ...ofProxy, repair.text, ...indent(repair.commands)];
  }
  // as on AWS, a store stays CONNECTED whatever happens to its proxy or cluster
  if (ofProxy.length > 0) {
    const trace = indent([`keyspan key-store trace ${store.id}`]);
    return ['', line`The key store ${name} is ${state}. ${ofProxy.join()}`, ...trace];
  }
  if (state !== 'CONNECTED' || store.cluster === undefined) return [];
  const cluster = clusters.find(({ id }) => id === store.cluster);
  const [cause, ...advice] = findObstacle(store, cluster);
  if (cause === undefined) return [];
  const reason = `${store.cluster} ${cause}`;
  return ['', line`The keys of the key store ${name} cannot be used: ${reason}.`, ...advice];
}

const indent = (commands: readonly string[]): string[] => commands.map((one) => line`  ${one}`);

/** @returns what is wrong with the cluster and the lines of its repair, or nothing */
function findObstacle(store: KeyStoreSummary, cluster: ClusterStatus | undefined): string[] {
  if (!cluster || cluster.state === 'DELETED') {
    const { commands = [] } = findRepair({ ...store, error: 'CLUSTER_NOT_FOUND' }) ?? {};
    return ['was deleted', ...indent(commands)];
  }
  const { id, hsms, mtlsEnforced } = cluster;
  if (!hsms.some(({ state }) => state === 'ACTIVE' || state === 'DEGRADED')) {
    const otherwise = `keyspan hsm ${hsms.length === 0 ? 'add' : 'list'} --cluster ${id}`;
    return ['has no active HSM', ...indent([findRevival(hsms) ?? otherwise])];
  }
  if (!mtlsEnforced) return [];
  return [
    'enforces mutual TLS',
    'KMS has no client certificate. As the admin, turn the enforcement off:',
    '  cloudhsm-cli cluster mtls set-enforcement --level none',
  ];
}
