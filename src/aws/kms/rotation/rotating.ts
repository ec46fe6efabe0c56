// Makes another material the current one, in a key and all its replicas.
import { assert } from '../../../core/assert.js';
import type { Call } from '../../../core/call.js';
import { joinParts } from '../../../core/commit.js';
import { completionPart } from '../../../core/completion.js';
import type { MaterialId } from '../../../core/ids.js';
import { simulatedSeconds, type SharedFields, type StoredKey } from '../records/records.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';
import { changeMaterialPart } from '../keys/imported-materials.js';
import { addMaterial } from '../keys/materials.js';
import { changeWithReplicas, relatedKeys } from '../keys/related-keys.js';

/** The changes of a completed on-demand rotation. The automatic schedule stays as it is. */
export const countRotation = (key: StoredKey): Partial<SharedFields> => ({
  onDemandRotations: key.onDemandRotations + 1,
  pendingRotation: undefined,
});

/** Makes an imported material that is pending rotation the current one, and audits the rotation. */
export async function rotateToImported(
  kms: KmsContext,
  call: Call,
  key: StoredKey,
  id: MaterialId,
): Promise<void> {
  const rotation = { date: simulatedSeconds(kms.clock), type: 'ON_DEMAND' } as const;
  const changes = { ...countRotation(key), currentMaterial: id };
  const parts = [key, ...relatedKeys(kms.records, key)].map((regional) => {
    const material = kms.records.material(regional, id);
    assert(material, 'related keys have the same materials');
    const { isPending: _, ...imported } = material.imported ?? {};
    return changeMaterialPart(
      kms,
      regional,
      { id, to: { ...material, imported, rotation } },
      changes,
    );
  });
  await kms.records.change(call, joinParts(...parts), { KeyId: key.arn });
  auditRotation(kms, key, 'ON_DEMAND', [key.currentMaterial, id]);
}

/**
 * Adds a new material to a key and its replicas, and audits the rotation.
 * @param change computes the other changes from the key's state after the material was created.
 * Creating a material takes much longer than other changes, so a rotation based on the earlier
 * state could conflict forever
 */
export async function rotate(
  kms: KmsContext,
  request: Pick<KmsRequest, 'call'>,
  key: StoredKey,
  type: 'AUTOMATIC' | 'ON_DEMAND',
  change: () => { readonly now: StoredKey; readonly changes: Partial<SharedFields> },
): Promise<void> {
  let materials: readonly [MaterialId?, MaterialId?] = [];
  await addMaterial(kms, request, key, ({ id }) => {
    const { now, changes } = change();
    materials = [now.currentMaterial, id];
    return {
      rotation: { date: simulatedSeconds(kms.clock), type },
      part: joinParts(
        changeWithReplicas(kms.records, now, { ...changes, currentMaterial: id }),
        completionPart(request.call, { KeyId: key.arn }),
      ),
    };
  });
  auditRotation(kms, key, type, materials);
}

function auditRotation(
  { events }: KmsContext,
  key: StoredKey,
  type: 'AUTOMATIC' | 'ON_DEMAND',
  [previous, current]: readonly [MaterialId?, MaterialId?],
): void {
  const details = {
    rotationType: type,
    keyOrigin: key.origin,
    previousKeyMaterialId: previous ?? '',
    currentKeyMaterialId: current ?? '',
    keyId: key.id,
  };
  events.serviceEvent({ action: 'RotateKey', key, details });
}
