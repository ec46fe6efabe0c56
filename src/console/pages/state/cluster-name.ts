import { printableName } from '../../../core/text/printable-text.js';
import { clusters, installation, type Cluster } from './live.js';

export type NamedCluster = Omit<Cluster, 'hsms'>;

/** A long name keeps this many characters at each end, where similar names usually differ. */
const NAME_END_CHARS = 20;

function shorten(name: string): string {
  const characters = Array.from(name);
  if (characters.length <= 2 * NAME_END_CHARS + 1) return name;
  return characters.toSpliced(NAME_END_CHARS, characters.length - 2 * NAME_END_CHARS, '…').join('');
}

function describeOrigin({ isOwn, isForKms, sourceBackup }: NamedCluster): string {
  const restored = sourceBackup && `restored from ${sourceBackup}`;
  if (!isOwn && !isForKms) return restored ?? 'created by you';
  const role = isOwn ? 'default cluster' : 'regional cluster of KMS';
  return restored ? `${role}, ${restored}` : role;
}

/** Says where a cluster is, where it came from, and which key store it backs. */
export function describeCluster(cluster: NamedCluster): string {
  const { region, account, keyStore } = cluster;
  const parts = [
    region,
    account !== installation.value?.account && `account ${account}`,
    describeOrigin(cluster),
    keyStore && `backs the key store ${printableName(shorten(keyStore))}`,
  ];
  return parts.filter(Boolean).join(', ');
}

/** The title is the `Name` tag if there is one. The id is always in one of the two parts. */
export function labelCluster(cluster: NamedCluster): { title: string; detail: string } {
  const { id, name } = cluster;
  if (!name) return { title: id, detail: describeCluster(cluster) };
  return { title: printableName(shorten(name)), detail: `${id}, ${describeCluster(cluster)}` };
}

/** A cluster that has been deleted has only its id. */
export function nameCluster(id: string): string {
  const cluster = clusters.value.find((candidate) => candidate.id === id);
  if (!cluster) return id;
  const { title, detail } = labelCluster(cluster);
  return `${title} (${detail})`;
}
