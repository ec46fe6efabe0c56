// What CloudTrail's events say about key stores and their keys (KMS guide, "Examples of AWS KMS log
// entries").
import type { ManagementEventData } from '../../../core/call.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { KeyStoreRecord } from '../records/key-store-records.js';
import type { StoredKey } from '../records/records.js';

/** The `additionalEventData` of an action on an existing key store. */
export function buildKeyStoreEventData({
  name,
  place,
}: Pick<KeyStoreRecord, 'name' | 'place'>): ManagementEventData {
  if (place.type !== 'AWS_CLOUDHSM') return { customKeyStoreName: name };
  return { customKeyStoreName: name, clusterId: place.cluster };
}

export const listBackingKeys = (records: RecordCache, key: StoredKey): object[] =>
  records.materials(key).map(({ hsmKey }) => ({ backingKeyId: hsmKey }));

/**
 * The `additionalEventData` that ScheduleKeyDeletion and DeleteKey have in common.
 * @returns undefined unless the key is in a CloudHSM key store
 */
export function buildDeletionEventData(
  records: RecordCache,
  key: StoredKey,
): { customKeyStoreId: string; clusterId: string; backingKeys: string } | undefined {
  if (key.keyStore === undefined) return undefined;
  const place = records.keyStore(key.account, key.region, key.keyStore)?.place;
  if (place?.type !== 'AWS_CLOUDHSM') return undefined;
  return {
    customKeyStoreId: key.keyStore,
    clusterId: place.cluster,
    backingKeys: JSON.stringify(listBackingKeys(records, key)),
  };
}
