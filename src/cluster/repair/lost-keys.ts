import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { LostKey } from '../../protocol/keyspan/repair-actions.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { KMS_PURPOSE, type LedgerEntry } from '../keys/key-ledger.js';
import { parsePurpose } from '../partitions/catalog.js';
import type { Member } from '../records/member.js';
import type { KeyCopier } from './key-copier.js';
import type { Differences } from './reconcile.js';

/**
 * Finds the live keys of which no HSM has any copy, not even a damaged one.
 * @param differences of each member. A member that did not answer may hold any key
 */
export function findLost(differences: readonly (Differences | undefined)[]): Set<HsmKeyId> {
  const [first = [], ...others] = differences.map((one) => new Set(one?.missing));
  return new Set([...first].filter((id) => others.every((missing) => missing.has(id))));
}

export async function examineForLost(
  members: readonly Member[],
  copier: KeyCopier,
): Promise<Set<HsmKeyId>> {
  const examine = async (member: Member): Promise<Differences | undefined> =>
    member.channel && (await copier.examine(member).catch(() => undefined))?.differences;
  return findLost(await Promise.all(members.map(examine)));
}

/** Lists the live keys of which no HSM in service has a usable copy. */
export async function listUnavailable(cluster: {
  readonly members: readonly Member[];
  readonly ledger: ClusterState['ledger'];
  readonly copier: KeyCopier;
}): Promise<HsmKeyId[]> {
  const { members, ledger, copier } = cluster;
  const live = [...ledger.all()].flatMap(([id, { state }]) => (state === 'live' ? id : []));
  const serving = members.filter(({ channel }) => channel);
  const examined = await Promise.all(serving.map((member) => copier.examine(member)));
  return live.filter((key) => !examined.some(({ held }) => held.has(key)));
}

/** Says what each key was, as far as the ledger knows. */
export function describeLost(
  keys: readonly HsmKeyId[],
  ledger: ReadonlyMap<HsmKeyId, LedgerEntry>,
): LostKey[] {
  const labels = new Map<string, string>();
  const objectCounts = new Map<string, number>();
  for (const { state, purpose } of keys.length > 0 ? ledger.values() : []) {
    const file = state === 'live' ? parsePurpose(purpose) : undefined;
    if (file?.info) labels.set(file.serial, file.info.label);
    else if (file) objectCounts.set(file.serial, (objectCounts.get(file.serial) ?? 0) + 1);
  }
  return keys.map((key) => {
    const purpose = ledger.get(key)?.purpose ?? '';
    const file = parsePurpose(purpose);
    if (!file) return { key, kind: purpose === KMS_PURPOSE ? 'kms-material' : 'key' };
    const token = { serial: file.serial, label: labels.get(file.serial) ?? '' };
    if (!file.info) return { key, kind: 'token-object', token };
    return { key, kind: 'token', token, objects: objectCounts.get(file.serial) ?? 0 };
  });
}

export interface DiscardRequest {
  readonly holdsKmsKeys: boolean;
  /** sees the keys before any is discarded, and throws to keep them all */
  readonly approve?: (lost: readonly LostKey[]) => Promise<void>;
}

/**
 * Removes the lost keys from the ledger, and the whole token if its token file is lost. The
 * cluster's own key stays, and so does the material in KMS's own clusters, because other records
 * refer to them. In a key store's cluster, kmsuser could delete the material too.
 * @throws KeyspanError KeyspanRefused if an HSM is not in service or the store is an old copy
 */
export async function discardLost(
  cluster: ClusterState & { readonly copier: KeyCopier },
  { holdsKmsKeys, approve }: DiscardRequest,
): Promise<LostKey[]> {
  const { age, members, copier, ledger, store, record } = cluster;
  await age.settled();
  age.requireCurrent();
  const absent = members().find(({ channel }) => !channel);
  if (absent) {
    const message = `${absent.id} is not in service, and may have the keys. Start it first.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const found = [...(await examineForLost(members(), copier))];
  const lost = describeLost(found, ledger.all())
    .filter(({ key }) => key !== record().clusterKey)
    .filter(({ kind }) => kind !== 'kms-material' || !holdsKmsKeys);
  await approve?.(lost);
  const serials = new Set(
    lost.flatMap(({ kind, token }) => (kind === 'token' ? token?.serial : [])),
  );
  const keys = new Set(lost.map(({ key }) => key));
  // token files go last, so that repeating the command finishes an interrupted deletion
  const objects = [...ledger.all()].flatMap(([id, { purpose }]) => {
    const file = parsePurpose(purpose);
    return file && !file.info && serials.has(file.serial) ? id : [];
  });
  for (const id of [...objects, ...found.filter((key) => keys.has(key))]) {
    if (ledger.get(id)?.state !== 'live') continue;
    await store.commit(ledger.tombstone(id));
    await ledger.refresh();
  }
  return lost;
}
