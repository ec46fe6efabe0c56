import type { CommitPart } from '../../../core/commit.js';
import { changeKeyPart } from '../records/due-keys.js';
import type { StoredKey, KeyRecord } from '../records/records.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';

/**
 * Changes fields of a key, and returns once later requests can see the change.
 * @throws StoreConflict if the key changed since it was read
 */
export async function changeKey(
  kms: KmsContext,
  request: Pick<KmsRequest, 'call'>,
  key: StoredKey,
  changes: Partial<Omit<KeyRecord, 'id' | 'account' | 'region'>>,
): Promise<void> {
  await kms.records.change(request.call, changeKeyPart(key, { ...key, ...changes }));
}

/** The part of a commit that requires the key to be unchanged since it was read. */
export const keyUnchanged = ({ path, modRevision }: StoredKey): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [],
});
