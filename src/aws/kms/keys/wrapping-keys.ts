import { assert } from '../../../core/assert.js';
import { copyOutcome, type Call } from '../../../core/call.js';
import { joinParts } from '../../../core/commit.js';
import { deadlineIn } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { canUnwrap, requireCreating, type RsaSpec, type Vault } from '../../../core/vault.js';
import { retryOnConflict } from '../../../store/change.js';
import { putWrappingKeyPart, removeDuePart, type DueWrappingKey } from '../records/due-keys.js';
import { simulatedSecondsAfter, type KeyRecord } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import {
  slotPart,
  turnPart,
  type Slot,
  type Turn,
  type WrappingKey,
} from '../records/wrapping-key-records.js';
import { commitPrepared, destroyHsmKey, NOTHING } from './materials.js';

/** The wrapping keys of one size in a vault. */
interface Pool {
  readonly vault: Vault;
  readonly spec: RsaSpec;
}

/**
 * Returns the wrapping key for a new import token. AWS generates one for each request, but that can
 * take seconds. The keys of a pool are therefore handed out in turn, each for a day. A job destroys
 * a key when its last token has expired.
 * @throws the vault's errors
 */
export async function takeWrappingKey(
  kms: KmsContext,
  pool: Pool,
  owner: KeyRecord,
  call: Call,
): Promise<WrappingKey> {
  const { wrappingKeys } = kms;
  const place = { vault: pool.vault.id, spec: pool.spec };
  const { requestId, entry } = call;
  // generation continues after the request has timed out
  const deadline = deadlineIn(LIMITS.work_timeout_ms);
  const own: Call = { requestId, deadline, ...(entry && { entry }) };
  let isAwaited = true;

  const take = async (): Promise<WrappingKey> => {
    await discardLostKeys(kms, pool);
    const turns = [
      await wrappingKeys.findPoolTurn(place),
      await wrappingKeys.findKeyTurn(owner),
    ] as const;
    const next = chooseSlot(...turns);
    const slot = (await wrappingKeys.listSlots(place))[next];
    assert(slot, 'the pool has the chosen slot');
    const key = await findOrCreate(kms, pool, slot, own);
    // a request that has timed out leaves its turn to its retry, which then finds the key
    if (isAwaited) await kms.records.commit(joinParts(...turns.map((one) => turnPart(one, next))));
    return key;
  };

  try {
    // a commit conflicts if another daemon has just used the pool
    const key = await wrappingKeys.runExclusive(place, call.deadline, () => retryOnConflict(take));
    copyOutcome(call, own);
    return key;
  } finally {
    isAwaited = false;
  }
}

/** The pool's next slot, unless the KMS key had that one last time. */
function chooseSlot(ofPool: Turn, ofKey: Turn): number {
  const after = (slot: number): number => (slot + 1) % LIMITS.kms_wrapping_keys;
  const next = after(ofPool.slot);
  const isRepeated = ofKey.modRevision !== null && next === ofKey.slot;
  return isRepeated ? after(next) : next;
}

/** The ledger would otherwise report a key that the HSMs have lost until it is due. */
async function discardLostKeys(kms: KmsContext, { vault, spec }: Pool): Promise<void> {
  if (!canUnwrap(vault)) return;
  for (const slot of await kms.wrappingKeys.listSlots({ vault: vault.id, spec })) {
    if (!slot.key || !vault.hasLost?.(slot.key.hsmKey)) continue;
    const destruction = await destroyHsmKey(kms, { vault: vault.id, hsmKey: slot.key.hsmKey });
    await kms.records.commit(joinParts(destruction, slotPart(slot)));
  }
}

async function findOrCreate(
  kms: KmsContext,
  { vault, spec }: Pool,
  slot: Slot,
  call: Call,
): Promise<WrappingKey> {
  const tokenEnd = simulatedSecondsAfter(LIMITS.kms_import_token_days, kms.clock);
  if (slot.key && tokenEnd <= slot.key.endsAt) return slot.key;
  const prepared = await requireCreating(vault).createKey({ spec, purpose: 'unwrap' }, call);
  const { id: hsmKey, publicKey } = prepared;
  const endsAt = simulatedSecondsAfter(2 * LIMITS.kms_import_token_days, kms.clock);
  const key = publicKey && { hsmKey, publicKey, endsAt };
  await commitPrepared(kms, call, [prepared], () => {
    if (!key) throw new KeyspanError('VaultUnsupported');
    return joinParts(slotPart(slot, key), putWrappingKeyPart({ vault: vault.id, spec }, key));
  });
  return key as WrappingKey;
}

/**
 * Destroys a wrapping key that is due. The pool's turn goes with its last key.
 * @throws StoreConflict when its record changed meanwhile
 */
export async function destroyWrappingKey(kms: KmsContext, due: DueWrappingKey): Promise<void> {
  const turn = await kms.wrappingKeys.findPoolTurn(due);
  const slots = await kms.wrappingKeys.listSlots(due);
  const slot = slots.find(({ key }) => key?.hsmKey === due.hsmKey);
  const isLast = slots.every((other) => other === slot || !other.key);
  await kms.records.commit(
    joinParts(
      await destroyHsmKey(kms, due),
      removeDuePart(due),
      slot ? slotPart(slot) : NOTHING,
      isLast ? turnPart(turn) : NOTHING,
    ),
  );
}
