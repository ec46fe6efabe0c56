import type { Entry } from '../../../store/store.js';
import type { ConsistencyDelay } from './consistency-delay.js';
import { decodeRecord, isReplica, type StoredKey } from '../records/records.js';

const AWS_ALIAS = /^kms\/alias\/[^/]+\/[^/]+\/alias\/aws\//;

/** Delays changes to policies and aliases. Other kinds of records take effect immediately. */
export function recordChange(
  delay: ConsistencyDelay<Entry>,
  entry: Entry,
  { isFirst }: { readonly isFirst: boolean },
): void {
  if (!/^kms\/(key|alias)\//.test(entry.key)) return;
  // aliases of AWS managed keys appear on their first use, without a delay
  if (isFirst || AWS_ALIAS.test(entry.key)) delay.setInitial(entry.key, entry);
  else if (delay.current(entry.key)?.modRevision !== entry.modRevision) {
    delay.change(entry.key, entry);
  }
}

/**
 * Returns the key with the policy that is currently in effect. A new key's policy takes effect
 * immediately. During the delay, a new replica shows as Creating, and a key that becomes or stops
 * being the primary shows as Updating.
 */
export function inForce(key: StoredKey, delay: ConsistencyDelay<Entry>): StoredKey {
  if (!delay.isPending(key.path)) return key;
  const entry = delay.inForce(key.path);
  if (!entry) return isReplica(key) ? { ...key, transition: 'Creating' } : key;
  const former = decodeRecord(entry);
  if (former.kind !== 'key') return key;
  const transition = isReplica(former) === isReplica(key) ? undefined : 'Updating';
  if (!transition && former.policy === key.policy && !former.principalIds) return key;
  return { ...key, document: former.document, principalIds: former.principalIds, transition };
}
