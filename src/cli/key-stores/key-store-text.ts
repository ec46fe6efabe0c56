import { line } from '../../core/text/printable-text.js';
import { findRepair, type KeyStoreSummary } from '../../protocol/keyspan/key-stores.js';
import type { ClusterStatus } from '../../protocol/keyspan/operator.js';
import { table } from '../terminal/output.js';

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
  if (repair) {
    const commands = repair.commands.map((command) => line`  ${command}`);
    return ['', line`The key store ${name} is ${state} with ${error}.`, repair.text, ...commands];
  }
  const cluster = clusters.find(({ id }) => id === store.cluster);
  if (state !== 'CONNECTED' || !cluster?.mtlsEnforced) return [];
  return [
    '',
    line`The keys of the key store ${name} cannot be used: ${cluster.id} enforces mutual TLS.`,
    'KMS has no client certificate. As the admin, turn the enforcement off:',
    '  cloudhsm-cli cluster mtls set-enforcement --level none',
  ];
}
