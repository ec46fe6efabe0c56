import type { HsmKeyId } from '../../core/ids.js';
import type { LostKey } from '../../protocol/keyspan/admin.js';
import { KMS_PURPOSE, type LedgerEntry } from '../keys/key-ledger.js';
import { parsePurpose } from '../partitions/catalog.js';
import type { Member } from '../records/member.js';
import type { MemberStartup } from './member-startup.js';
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
  startup: MemberStartup,
): Promise<Set<HsmKeyId>> {
  const examine = async (member: Member): Promise<Differences | undefined> =>
    member.channel && (await startup.examine(member).catch(() => undefined))?.differences;
  return findLost(await Promise.all(members.map(examine)));
}

/** Says what each key was, as far as the ledger knows. */
export function describeLost(
  keys: readonly HsmKeyId[],
  ledger: ReadonlyMap<HsmKeyId, LedgerEntry>,
): LostKey[] {
  const labels = new Map<string, string>();
  for (const { state, purpose } of keys.length > 0 ? ledger.values() : []) {
    const file = state === 'live' ? parsePurpose(purpose) : undefined;
    if (file?.info) labels.set(file.serial, file.info.label);
  }
  return keys.map((key) => {
    const purpose = ledger.get(key)?.purpose ?? '';
    const file = parsePurpose(purpose);
    if (!file) return { key, kind: purpose === KMS_PURPOSE ? 'kms-material' : 'key' };
    const token = { serial: file.serial, label: labels.get(file.serial) ?? '' };
    return { key, kind: file.info ? 'token' : 'token-object', token };
  });
}
