import { copyOutcome, type Call } from '../../../core/call.js';
import { joinParts } from '../../../core/commit.js';
import { deadlineIn } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { canUnwrap, requireCreating, type RsaSpec, type Vault } from '../../../core/vault.js';
import { retryOnConflict } from '../../../store/change.js';
import { putWrappingKeyPart, removeDuePart, type DueWrappingKey } from '../records/due-keys.js';
import { simulatedSecondsAfter } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import type { WrappingKey } from '../records/wrapping-key-records.js';
import { commitPrepared, destroyHsmKey, NOTHING } from './materials.js';

/**
 * Returns the wrapping key for new import tokens. Generating one can take seconds, so each is
 * reused for all requests to its vault for a day, and generation continues even if the first
 * request times out. A job destroys the key when its last token has expired. A key that the
 * HSMs have lost is replaced at once.
 * @throws the vault's errors
 */
export async function currentWrappingKey(
  kms: KmsContext,
  vault: Vault,
  spec: RsaSpec,
  call: Call,
): Promise<WrappingKey> {
  const place = { vault: vault.id, spec };
  const { requestId, entry } = call;
  const deadline = deadlineIn(LIMITS.work_timeout_ms);
  const own: Call = { requestId, deadline, ...(entry && { entry }) };
  // the commit conflicts if another daemon has just created a key
  const key = await kms.wrappingKeys.runExclusive(place, call.deadline, () =>
    retryOnConflict(() => findOrCreate(kms, vault, spec, own)),
  );
  copyOutcome(call, own);
  return key;
}

async function findOrCreate(
  kms: KmsContext,
  vault: Vault,
  spec: RsaSpec,
  call: Call,
): Promise<WrappingKey> {
  const place = { vault: vault.id, spec };
  const { key: known, modRevision } = await kms.wrappingKeys.find(place);
  const tokenEnd = simulatedSecondsAfter(LIMITS.kms_import_token_days, kms.clock);
  const isLost = known && canUnwrap(vault) && vault.hasLost?.(known.hsmKey);
  if (known && !isLost && tokenEnd <= known.endsAt) return known;
  // the ledger would otherwise report the lost key until it is due
  const discardLost = isLost
    ? await destroyHsmKey(kms, { ...place, hsmKey: known.hsmKey })
    : NOTHING;
  const prepared = await requireCreating(vault).createKey({ spec, purpose: 'unwrap' }, call);
  const { id: hsmKey, publicKey } = prepared;
  const endsAt = simulatedSecondsAfter(2 * LIMITS.kms_import_token_days, kms.clock);
  const key = publicKey && { hsmKey, publicKey, endsAt };
  await commitPrepared(kms, call, [prepared], () => {
    if (!key) throw new KeyspanError('VaultUnsupported');
    return joinParts(
      kms.wrappingKeys.part(place, modRevision, key),
      putWrappingKeyPart(place, key),
      discardLost,
    );
  });
  return key as WrappingKey;
}

/**
 * Destroys a wrapping key that is due.
 * @throws StoreConflict when its record changed meanwhile
 */
export async function destroyWrappingKey(kms: KmsContext, due: DueWrappingKey): Promise<void> {
  const { key, modRevision } = await kms.wrappingKeys.find(due);
  const isNewest = key?.hsmKey === due.hsmKey;
  await kms.records.commit(
    joinParts(
      await destroyHsmKey(kms, due),
      removeDuePart(due),
      ...(isNewest ? [kms.wrappingKeys.part(due, modRevision)] : []),
    ),
  );
}
