import type { Call } from '../../../core/call.js';
import { duePath, type DueKey } from '../records/due-keys.js';
import { simulatedSeconds } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { destroyMaterialPart, isUsable } from '../keys/imported-materials.js';

/**
 * Destroys a key's expired imported materials on every HSM, one per commit. Requests already
 * stopped using them when they expired.
 * @param step called after each commit
 * @throws the errors of the vaults and the store; StoreConflict if something changed in the
 * meantime
 */
export async function expireMaterials(
  kms: KmsContext,
  due: DueKey,
  call: Call,
  step: () => Promise<void>,
): Promise<void> {
  for (;;) {
    await kms.records.catchUp(call.deadline);
    const key = kms.records.storedKey(due.account, due.region, due.id);
    if (!key || duePath(key) !== due.path) return;
    const now = simulatedSeconds(kms.clock);
    const expired = kms.records.materials(key).find((one) => one.hsmKey && !isUsable(one, now));
    if (!expired) return;
    const part = await destroyMaterialPart(kms, key, expired);
    await kms.records.waitFor(await kms.records.commit(part), call.deadline);
    const details = { keyId: key.id, keyMaterialId: expired.id };
    kms.events.serviceEvent({ action: 'DeleteExpiredKeyMaterial', key, details });
    await step();
  }
}
