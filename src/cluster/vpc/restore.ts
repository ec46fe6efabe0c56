import { lastPart } from '../../core/arn.js';
import type { CommitPart } from '../../core/commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import {
  differences,
  revertPart,
  type EntryChange,
  type ImageEntry,
  type StateImage,
} from '../../store/state-image.js';
import { findKind } from './kinds.js';
import { guardPart } from './networks.js';
import { decodeResource } from './records.js';

/**
 * The parts of a commit that return the networks to a snapshot. Restoring does not create or
 * delete clusters, so a VPC is left alone if a cluster uses it now, or did in the snapshot.
 */
export function revertNetworks(earlier: StateImage, present: StateImage): CommitPart[] {
  const changes = differences(selectNetworks(earlier), selectNetworks(present));
  if (changes.length === 0) return [];
  const kept = new Set([...earlier.values(), ...present.values()].flatMap(findClusterVpc));
  const isKept = (change: EntryChange): boolean => listVpcs(change).some((id) => kept.has(id));
  // a gateway or an address that moved between two VPCs ties them together
  const moves = changes.filter((change) => new Set(listVpcs(change)).size > 1);
  for (let size = 0; size < kept.size;) {
    size = kept.size;
    for (const id of moves.filter(isKept).flatMap(listVpcs)) kept.add(id);
  }
  const guard = guardPart(present.get(KEYSPACE.networkGuard)?.modRevision ?? null);
  return [guard, ...changes.filter((change) => !isKept(change)).map(revertPart)];
}

const isResource = (key: string): boolean => key.startsWith(KEYSPACE.networks);

const selectNetworks = (image: StateImage): StateImage =>
  new Map([...image].filter(([key]) => isResource(key)));

/** The VPC of a cluster's security group; nothing for other entries. */
function findClusterVpc(entry: ImageEntry): string[] {
  if (!isResource(entry.key) || findKind(lastPart(entry.key)) !== 'security-group') return [];
  const group = decodeResource(entry);
  return 'cluster' in group ? [group.vpcId] : [];
}

const listVpcs = ({ earlier, present }: EntryChange): string[] =>
  [earlier, present].flatMap((entry) => (entry && decodeResource(entry).vpcId) ?? []);
