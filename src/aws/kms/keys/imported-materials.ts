import { joinParts, type CommitPart } from '../../../core/commit.js';
import type { MaterialId } from '../../../core/ids.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { changeKeyPart } from '../records/due-keys.js';
import {
  simulatedSeconds,
  encodeMaterial,
  isPendingDeletion,
  type StoredKey,
  type KeyRecord,
  type MaterialRecord,
} from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { destroyHsmKey, NOTHING, putMaterial } from './materials.js';
import { relatedKeys } from './related-keys.js';

type Imported = NonNullable<KeyRecord['imported']>;

/** Whether the HSMs hold a material that has not expired. */
export const isUsable = ({ hsmKey, imported }: MaterialRecord, nowSeconds: number): boolean =>
  hsmKey !== undefined && !(imported?.validTo !== undefined && imported.validTo <= nowSeconds);

/** Finds the material that the next rotation makes current, even if it has expired. */
export const findPendingMaterial = (
  records: KmsContext['records'],
  key: StoredKey,
): MaterialRecord | undefined => records.materials(key).find(({ imported }) => imported?.isPending);

const earliestExpiry = (materials: readonly MaterialRecord[]): number | undefined => {
  const dates = materials.flatMap(({ hsmKey, imported }) => (hsmKey && imported?.validTo) ?? []);
  return dates.length > 0 ? Math.min(...dates) : undefined;
};

/** Summarizes a key's imported materials for its record. Pure. */
export function summarizeImports(
  materials: readonly MaterialRecord[],
  nowSeconds: number,
): Imported {
  const lasting = materials.filter(({ imported }) => !imported?.isPending);
  const isComplete = lasting.every((material) => isUsable(material, nowSeconds));
  const validTo = isComplete ? earliestExpiry(lasting) : undefined;
  const nextExpiry = earliestExpiry(materials);
  return {
    isComplete,
    ...(validTo !== undefined && { validTo }),
    ...(nextExpiry !== undefined && { nextExpiry }),
  };
}

/** The state of a key after its materials change, as in AWS. */
function stateAfter(state: KeyRecord['state'], { isComplete }: Imported): KeyRecord['state'] {
  if (isPendingDeletion({ state })) return state;
  if (!isComplete) return 'PendingImport';
  return state === 'PendingImport' ? 'Enabled' : state;
}

/**
 * The part of a commit that adds, changes or removes an imported material, and updates the summary
 * in the key's record.
 * @param to the new material record; if absent, the record is deleted
 * @param changes other changes to the key. A state applies only if the key has all its materials
 */
export function changeMaterialPart(
  { records, clock }: Pick<KmsContext, 'records' | 'clock'>,
  key: StoredKey,
  { id, to }: { readonly id: MaterialId; readonly to?: MaterialRecord | undefined },
  changes: Partial<KeyRecord> = {},
): CommitPart {
  const others = records.materials(key).filter((material) => material.id !== id);
  const imported = summarizeImports(to ? [...others, to] : others, simulatedSeconds(clock));
  const state = stateAfter(changes.state ?? key.state, imported);
  const path = KEYSPACE.kmsMaterial(key.account, key.region, key.id, id);
  return joinParts(changeKeyPart(key, { ...key, ...changes, imported, state }), {
    compares: [],
    writes: [
      to ? { op: 'put', key: path, value: encodeMaterial(to) } : { op: 'delete', key: path },
    ],
  });
}

/**
 * A material's record without its HSM key. The key keeps it so that the same material can be
 * reimported.
 */
function remembered({ imported = {}, ...material }: MaterialRecord): MaterialRecord {
  const { description, isPending } = imported;
  return {
    ...material,
    hsmKey: undefined,
    imported: {
      ...(description !== undefined && { description }),
      ...(isPending && { isPending }),
    },
  };
}

/**
 * The part of a commit that gives replicas the records of their primary key's materials, for a new
 * replica or a new material. Only these materials can be imported into the replicas.
 */
export const rememberPart = (
  replicas: readonly KeyRecord[],
  materials: readonly MaterialRecord[],
): CommitPart =>
  joinParts(
    ...replicas.flatMap((key) => materials.map((one) => putMaterial(key, remembered(one)))),
  );

type MaterialParts = Pick<KmsContext, 'records' | 'clock' | 'vaults'>;

/**
 * The part of a commit that destroys an imported material on every HSM. The key keeps the
 * material's record.
 */
export async function destroyMaterialPart(
  kms: MaterialParts,
  key: StoredKey,
  material: MaterialRecord,
): Promise<CommitPart> {
  const change = changeMaterialPart(kms, key, { id: material.id, to: remembered(material) });
  return joinParts(await destroyHsmKey(kms, material), change);
}

/**
 * The part of a commit that destroys a material that is pending rotation, and deletes its record,
 * in all regions.
 */
export async function forgetMaterialPart(
  kms: MaterialParts,
  primary: StoredKey,
  id: MaterialId,
): Promise<CommitPart> {
  const parts = [primary, ...relatedKeys(kms.records, primary)].map(async (key) => {
    const material = kms.records.material(key, id);
    const destruction = material ? await destroyHsmKey(kms, material) : NOTHING;
    return joinParts(destruction, changeMaterialPart(kms, key, { id }));
  });
  return joinParts(...(await Promise.all(parts)));
}
