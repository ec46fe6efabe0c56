import { joinParts, type CommitPart } from '../../../core/commit.js';
import type { MaterialId } from '../../../core/ids.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { changeKeyPart } from '../records/due-keys.js';
import {
  simulatedSeconds,
  encodeMaterial,
  isPendingDeletion,
  isReplica,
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
 * @param changes other changes to the key
 */
export function changeMaterialPart(
  { records, clock }: Pick<KmsContext, 'records' | 'clock'>,
  key: StoredKey,
  { id, to }: { readonly id: MaterialId; readonly to?: MaterialRecord | undefined },
  changes: Partial<KeyRecord> = {},
): CommitPart {
  const others = records.materials(key).filter((material) => material.id !== id);
  const imported = summarizeImports(to ? [...others, to] : others, simulatedSeconds(clock));
  const state = stateAfter(key.state, imported);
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

/**
 * The part of a commit that destroys an imported material on every HSM. The key keeps the
 * material's record, unless the material was pending rotation on this key; then the record is
 * deleted in all regions.
 */
export async function destroyMaterialPart(
  kms: Pick<KmsContext, 'records' | 'clock' | 'vaults'>,
  key: StoredKey,
  material: MaterialRecord,
): Promise<CommitPart> {
  const { id } = material;
  const isForgotten = material.imported?.isPending === true && !isReplica(key);
  const to = isForgotten ? undefined : remembered(material);
  const own = changeMaterialPart(kms, key, { id, to });
  const replicas = isForgotten ? relatedKeys(kms.records, key) : [];
  const theirs = replicas.map((replica) => ({ replica, copy: kms.records.material(replica, id) }));
  const parts = theirs.map(async ({ replica, copy }) =>
    joinParts(
      copy ? await destroyHsmKey(kms, copy) : NOTHING,
      changeMaterialPart(kms, replica, { id }),
    ),
  );
  return joinParts(await destroyHsmKey(kms, material), own, ...(await Promise.all(parts)));
}
