import type { Call } from '../../../core/call.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Origin } from '../../../protocol/aws/kms-fields.js';
import type { AccessDetails } from '../access/access-context.js';
import { expirationFields } from '../keys/key-metadata.js';
import { duePath, type DueKey } from '../records/due-keys.js';
import { isSymmetric } from '../formats/key-spec.js';
import { isUsable } from '../keys/imported-materials.js';
import { requireOrigin, requireState } from '../keys/key.js';
import { paginate, readMarker } from '../keys/pagination.js';
import { changeWithReplicas, relatedKeys } from '../keys/related-keys.js';
import {
  simulatedSeconds,
  isPendingDeletion,
  isReplica,
  type StoredKey,
  type StoredMaterial,
} from '../records/records.js';
import { findAuthorized } from '../access/authorize.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { beginRotation, finishRotation, listRotationSteps } from '../rotation/pending-rotation.js';
import { countRotation, rotate, rotateToImported } from '../rotation/rotating.js';
import { enabledAt, isImminent, rotatedAt, type Rotation } from '../keys/rotation-schedule.js';

export const ROTATION_ACTIONS = {
  RotateKeyOnDemand: { scope: 'own key', states: 'use', quota: 5, run: rotateKeyOnDemand },
  EnableKeyRotation: {
    scope: 'own key',
    states: 'rotation',
    quota: 15,
    logs: ['RotationPeriodInDays'],
    run: enableKeyRotation,
  },
  DisableKeyRotation: {
    scope: 'own key',
    states: 'rotation',
    quota: 5,
    run: (kms, request) => changeRotation(kms, request, undefined),
  },
  GetKeyRotationStatus: {
    scope: 'any key',
    states: 'any',
    quota: 1_000,
    run: getKeyRotationStatus,
  },
  ListKeyRotations: {
    scope: 'own key',
    states: 'any',
    quota: 100,
    logs: ['IncludeKeyMaterial'],
    run: listKeyRotations,
  },
} satisfies KmsActions;

const LIST_LIMIT = 100;
const DEFAULT_PERIOD_DAYS = 365;

/** Once the rotation is complete, the new material encrypts, and previous ones still decrypt. */
async function rotateKeyOnDemand(
  kms: KmsContext,
  request: KmsRequest<'RotateKeyOnDemand'>,
): Promise<KmsResponse> {
  const { call } = request;
  const found = findRotatable(kms, request);
  // AWS documents no error for a rotation during another one
  if (found.pendingRotation) await finishRotation(kms, found, call.deadline);
  const key = found.pendingRotation ? findRotatable(kms, request) : found;
  const imported = key.origin === 'EXTERNAL' ? findNextMaterial(kms, key) : undefined;
  // no script waits for `keyspan key rotate`
  const skipsWait = kms.waits && call.isSetUp;
  if (kms.timeScale > 0 && !skipsWait) await beginRotation(kms, call, key, imported);
  else if (imported) await rotateToImported(kms, call, key, imported);
  else {
    await rotate(kms, request, key, 'ON_DEMAND', () => {
      const now = findRotatable(kms, request);
      return { now, changes: countRotation(now) };
    });
  }
  return { KeyId: key.arn };
}

/** Whether a material was imported into a key and all related keys. */
function isImported({ records, clock }: KmsContext, key: StoredKey, id: MaterialId): boolean {
  const now = simulatedSeconds(clock);
  return [key, ...relatedKeys(records, key)].every((one) => {
    const material = records.material(one, id);
    return material !== undefined && isUsable(material, now);
  });
}

/**
 * Finds the imported material that is pending rotation in all regions.
 * @throws KMSInvalidStateException
 */
function findNextMaterial(kms: KmsContext, key: StoredKey): MaterialId {
  const next = kms.records
    .materials(key)
    .find((material) => material.imported?.isPending && isImported(kms, key, material.id));
  if (next) return next.id;
  const message = `No available key material pending rotation for the key: ${key.arn}.`;
  throw new KeyspanError('KMSInvalidStateException', message);
}

function findRotatable(kms: KmsContext, request: KmsRequest<'RotateKeyOnDemand'>): StoredKey {
  const key = findAuthorized(kms, request);
  requireRotatable(key, request, 'AWS_KMS', 'EXTERNAL');
  if (key.rotation && isImminent(simulatedSeconds(kms.clock), key.rotation)) {
    throw new KeyspanError(
      'ConflictException',
      `An automatic rotation of ${key.arn} is in progress or scheduled to begin ` +
        'within the next 20 minutes.',
    );
  }
  if (key.onDemandRotations < LIMITS.kms_on_demand_rotations_max) return key;
  throw new KeyspanError(
    'LimitExceededException',
    'The on-demand rotations limit has been reached for the given keyId. ' +
      `No more on-demand rotations can be performed for this key: ${key.arn}`,
  );
}

/** @throws the errors of `requireState`; UnsupportedOperationException */
function requireRotatable(
  key: StoredKey,
  { action, rules }: Pick<KmsRequest, 'action' | 'rules'>,
  ...origins: readonly Origin[]
): void {
  requireState(key, rules);
  if (!isSymmetric(key)) {
    const reason = `keys of spec ${key.spec} cannot be rotated`;
    throw new ExplainedError('UnsupportedOperationException', reason, '', {
      kind: 'reason-in-audit',
    });
  }
  requireOrigin(key, ...origins);
  refuseReplica(key, action);
}

/**
 * Rotation is a shared property of multi-Region keys.
 * @throws UnsupportedOperationException
 */
function refuseReplica(key: StoredKey, action: string): void {
  if (!isReplica(key)) return;
  const message = `${key.arn} is a multi-region replica key which is not valid for ${action}.`;
  throw new KeyspanError('UnsupportedOperationException', message);
}

/** The period starts now, even if rotation was enabled before. */
async function enableKeyRotation(
  kms: KmsContext,
  request: KmsRequest<'EnableKeyRotation'>,
): Promise<KmsResponse> {
  const { RotationPeriodInDays = DEFAULT_PERIOD_DAYS } = request.params;
  const rotation = enabledAt(simulatedSeconds(kms.clock), RotationPeriodInDays);
  const period = ['kms:RotationPeriodInDays', [String(RotationPeriodInDays)]] as const;
  return changeRotation(kms, request, rotation, { keys: () => [period] });
}

async function changeRotation(
  kms: KmsContext,
  request: KmsRequest<'EnableKeyRotation' | 'DisableKeyRotation'>,
  rotation: Rotation | undefined,
  details?: AccessDetails,
): Promise<KmsResponse> {
  const key = findAuthorized(kms, request, details);
  requireRotatable(key, request, 'AWS_KMS');
  if (!rotation && !key.rotation) return {};
  await kms.records.change(request.call, changeWithReplicas(kms.records, key, { rotation }));
  return {};
}

/**
 * Rotation is reported as off for keys that are pending deletion, and for specs that cannot rotate.
 */
async function getKeyRotationStatus(
  kms: KmsContext,
  request: KmsRequest<'GetKeyRotationStatus'>,
): Promise<KmsResponse> {
  const key = await pollRotation(kms, request);
  // an imported key has a status while it has material that can be rotated on demand
  const isRotatableImport =
    key.origin === 'EXTERNAL' && isSymmetric(key) && key.imported?.isComplete;
  if (!isRotatableImport) requireOrigin(key, 'AWS_KMS');
  const rotation = isPendingDeletion(key) ? undefined : key.rotation;
  return {
    KeyId: key.arn,
    KeyRotationEnabled: rotation !== undefined,
    ...(rotation && {
      RotationPeriodInDays: rotation.periodDays,
      NextRotationDate: rotation.next,
    }),
    ...(key.pendingRotation && { OnDemandRotationStartDate: key.pendingRotation.startedAt }),
  };
}

/**
 * Rotates a key that is due, unless its schedule has changed.
 * @throws the errors of the vault and the store; StoreConflict if the key changed in the meantime
 */
export async function rotateDueKey(kms: KmsContext, due: DueKey, call: Call): Promise<void> {
  const find = (): StoredKey | undefined => {
    const key = kms.records.key(due.account, due.region, due.id);
    return key && duePath(key) === due.path ? key : undefined;
  };
  const key = find();
  if (!key) return;
  await rotate(kms, { call }, key, 'AUTOMATIC', () => {
    const now = find();
    if (!now?.rotation) throw new KeyspanError('StoreConflict');
    return { now, changes: { rotation: rotatedAt(simulatedSeconds(kms.clock), now.rotation) } };
  });
}

/** Finds the key, and counts the request as a poll of its on-demand rotation, which may end it. */
async function pollRotation(
  kms: KmsContext,
  request: KmsRequest<'GetKeyRotationStatus' | 'ListKeyRotations'>,
): Promise<StoredKey> {
  const found = findAuthorized(kms, request);
  if (!request.call.isPassive) await kms.waits?.poll(listRotationSteps(kms, found));
  return kms.records.key(found.account, found.region, found.id) ?? found;
}

async function listKeyRotations(
  kms: KmsContext,
  request: KmsRequest<'ListKeyRotations'>,
): Promise<KmsResponse> {
  const { IncludeKeyMaterial, Limit = LIST_LIMIT, Marker } = request.params;
  const key = await pollRotation(kms, request);
  const after = readMarker(Marker);
  const all = kms.records.materials(key);
  const begin = after === undefined ? 0 : all.findIndex((material) => material.id === after) + 1;
  if (after !== undefined && begin === 0) throw new KeyspanError('InvalidMarkerException');
  const includesFirst = IncludeKeyMaterial === 'ALL_KEY_MATERIAL';
  const found = all.slice(begin).filter((material) => includesFirst || material.rotation);
  const { items, fields } = paginate(found, Limit, (material) => material.id);
  return { Rotations: items.map((material) => toListEntry(kms, key, material)), ...fields };
}

/** KMS API, RotationsListEntry. A key's first material has no rotation. */
function toListEntry(kms: KmsContext, key: StoredKey, material: StoredMaterial): KmsResponse {
  const { rotation, imported } = material;
  return {
    KeyId: key.arn,
    KeyMaterialId: material.id,
    KeyMaterialState: materialState(kms, key, material),
    ...(imported && isSymmetric(key) && importFields(material, simulatedSeconds(kms.clock))),
    ...(rotation && { RotationDate: rotation.date, RotationType: rotation.type }),
  };
}

function materialState(kms: KmsContext, key: StoredKey, { id, imported }: StoredMaterial): string {
  if (imported?.isPending) {
    const isEverywhere = !key.multiRegion || isImported(kms, key, id);
    return isEverywhere ? 'PENDING_ROTATION' : 'PENDING_MULTI_REGION_IMPORT_AND_ROTATION';
  }
  return id === key.currentMaterial ? 'CURRENT' : 'NON_CURRENT';
}

function importFields(material: StoredMaterial, nowSeconds: number): KmsResponse {
  const { description, validTo } = material.imported ?? {};
  const isPresent = isUsable(material, nowSeconds);
  return {
    ImportState: isPresent ? 'IMPORTED' : 'PENDING_IMPORT',
    ...(description !== undefined && { KeyMaterialDescription: description }),
    ...(isPresent && expirationFields({ validTo })),
  };
}
