import type { CommitPart } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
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

/**
 * Refuses a request that was to replace another text than the key's. `changeKey` with the same key
 * then commits only if this still holds.
 * @throws ConflictException
 */
export function requireReplaced(
  { call: { replaces } }: Pick<KmsRequest, 'call'>,
  key: StoredKey,
  field: 'policy' | 'description',
): void {
  if (replaces === undefined || replaces === key[field]) return;
  const message = `The ${field} was changed elsewhere, so nothing was saved.`;
  throw new KeyspanError('ConflictException', message);
}

/** The part of a commit that requires the key to be unchanged since it was read. */
export const keyUnchanged = ({ path, modRevision }: StoredKey): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [],
});
