import { line, printable } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import {
  describeProxyTrouble,
  diagnoseProxy,
  findRepair,
  type KeyStoreSummary,
} from '../../protocol/keyspan/key-stores.js';
import { listKeyNames, type StoreComparison } from '../../protocol/keyspan/key-actions.js';
import { table } from '../../terminal/output.js';
import { formatRemedy, formatTroubles, indent } from '../kms/trouble-text.js';
import { addHome } from '../../terminal/advised-home.js';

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
export function describeTrouble(store: KeyStoreSummary): string[] {
  const { name, state, error = '' } = store;
  const repair = findRepair(store);
  const ofProxy = [describeProxyTrouble(store) ?? []].flat().map(printable);
  if (repair) {
    const heading = line`The key store ${name} is ${state} with ${error}.`;
    return ['', heading, ...ofProxy, addHome(repair.text), ...indent(repair.commands.map(addHome))];
  }
  // as on AWS, a store stays CONNECTED whatever happens to its proxy or cluster
  if (ofProxy.length > 0) {
    const trace = indent([addHome(sh`keyspan key-store trace ${store.id}`)]);
    const advice = diagnoseProxy(store)?.advice ?? [];
    return ['', line`The key store ${name} is ${state}. ${ofProxy.join()}`, advice, trace].flat();
  }
  return formatTroubles(store.troubles);
}

export function describeComparison({ withoutMaterial, orphaned }: StoreComparison): string[] {
  const lines: string[] = [];
  if (withoutMaterial) {
    const remedy = withoutMaterial.recovery ?? withoutMaterial;
    lines.push('', `KMS keys without material on the cluster: ${withoutMaterial.keyCount}`);
    lines.push(...indent(listKeyNames(withoutMaterial)), ...formatRemedy(remedy));
  }
  if (orphaned) {
    const references = orphaned.keys.map(({ reference }) => `key-reference=${reference}`);
    const unlisted = orphaned.keyCount - references.length;
    if (unlisted > 0) references.push(`and ${unlisted} more`);
    lines.push('', `Orphaned keys on the cluster: ${orphaned.keyCount}`);
    lines.push(...indent(references), ...formatRemedy(orphaned));
  }
  return lines;
}
