import type { Call } from '../../../core/call.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Origin } from '../../../protocol/aws/kms-fields.js';
import { expirationFields } from '../keys/key-metadata.js';
import { duePath, type DueKey } from '../records/due-keys.js';
import { invalid, isSymmetric } from '../formats/key-spec.js';
import { findPendingMaterial, isUsable } from '../keys/imported-materials.js';
import { requireOrigin, requireState } from '../keys/key.js';
import { invalidMarker, paginate, readMarker } from '../keys/pagination.js';
import { changeWithReplicas, findPrimary, relatedKeys } from '../keys/related-keys.js';
import {
  simulatedSeconds,
  isReplica,
  type StoredKey,
  type StoredMaterial,
} from '../records/records.js';
import { findAuthorized } from '../access/authorize.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { beginRotation, finishRotation, listRotationSteps } from '../rotation/pending-rotation.js';
import { countRotation, rotate, rotateToImported } from '../rotation/rotating.js';
import { enabledAt, isImminent, rotatedAt } from '../keys/rotation-schedule.js';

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
    run: disableKeyRotation,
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

/**
 * Once the rotation is complete, the new material encrypts, and previous ones still decrypt. As on
 * AWS, a request during a rotation starts no second one.
 */
async function rotateKeyOnDemand(
  kms: KmsContext,
  request: KmsRequest<'RotateKeyOnDemand'>,
): Promise<KmsResponse> {
  const { call } = request;
  const key = findRotatable(kms, request);
  const response = { KeyId: key.arn };
  // no script waits for `keyspan key rotate`
  const skipsWait = kms.waits && call.isSetUp;
  if (key.pendingRotation) {
    if (skipsWait) await finishRotation(kms, key, call.deadline);
    return response;
  }
  const imported = key.origin === 'EXTERNAL' ? findNextMaterial(kms, key) : undefined;
  if (kms.timeScale > 0 && !skipsWait) await beginRotation(kms, call, key);
  else if (imported) await rotateToImported(kms, call, key, imported);
  else {
    await rotate(kms, request, key, 'ON_DEMAND', () => {
      const now = findRotatable(kms, request);
      return { now, changes: countRotation(now) };
    });
  }
  return response;
}

/** Whether every replica of a key holds a material. A key without replicas passes. */
function isInReplicas({ records, clock }: KmsContext, key: StoredKey, id: MaterialId): boolean {
  const now = simulatedSeconds(clock);
  return relatedKeys(records, findPrimary(records, key)).every((replica) => {
    const material = records.material(replica, id);
    return material !== undefined && isUsable(material, now);
  });
}

/**
 * Finds the imported material that is pending rotation. As on AWS, it may have expired, and the
 * rotation then leaves the key waiting for it.
 * @throws KMSInvalidStateException
 */
function findNextMaterial(kms: KmsContext, key: StoredKey): MaterialId {
  const next = findPendingMaterial(kms.records, key);
  if (next && isInReplicas(kms, key, next.id)) return next.id;
  const message = next
    ? 'Cannot perform key material rotation: Key material has not been imported for replicas of ' +
      'the Multi-Region key.'
    : `No available key material pending rotation for the key: ${key.arn}.`;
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

/** As on AWS, a key that already rotates keeps its schedule, unless it is given another period. */
async function enableKeyRotation(
  kms: KmsContext,
  request: KmsRequest<'EnableKeyRotation'>,
): Promise<KmsResponse> {
  const { RotationPeriodInDays: given } = request.params;
  // policies see the default period, even if the key keeps another one
  const days = given ?? DEFAULT_PERIOD_DAYS;
  const key = findAuthorized(kms, request, {
    keys: () => [['kms:RotationPeriodInDays', [String(days)]]],
  });
  requireRotatable(key, request, 'AWS_KMS');
  if (key.rotation && (given === undefined || given === key.rotation.periodDays)) return {};
  const rotation = enabledAt(simulatedSeconds(kms.clock), days);
  await kms.records.change(request.call, changeWithReplicas(kms.records, key, { rotation }));
  return {};
}

/** As on AWS, this also succeeds for a spec that cannot rotate. */
async function disableKeyRotation(
  kms: KmsContext,
  request: KmsRequest<'DisableKeyRotation'>,
): Promise<KmsResponse> {
  const key = findAuthorized(kms, request);
  requireState(key, request.rules);
  requireOrigin(key, 'AWS_KMS');
  refuseReplica(key, request.action);
  if (!key.rotation) return {};
  const part = changeWithReplicas(kms.records, key, { rotation: undefined });
  await kms.records.change(request.call, part);
  return {};
}

/**
 * Rotation is reported as off for keys that are pending deletion, and for specs that cannot rotate.
 * A primary key that waits for the deletion of its replicas still shows its schedule.
 */
async function getKeyRotationStatus(
  kms: KmsContext,
  request: KmsRequest<'GetKeyRotationStatus'>,
): Promise<KmsResponse> {
  const key = await pollRotation(kms, request);
  const isRotatableImport = key.origin === 'EXTERNAL' && isSymmetric(key);
  if (!isRotatableImport) requireOrigin(key, 'AWS_KMS');
  const rotation = key.state === 'PendingDeletion' ? undefined : key.rotation;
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
  if (IncludeKeyMaterial !== undefined && !isSymmetric(key)) {
    throw invalid('Input parameter includeKeyMaterial can only be used with symmetric keys.');
  }
  const after = readMarker(Marker);
  const all = kms.records.materials(key);
  const begin = after === undefined ? 0 : all.findIndex((material) => material.id === after) + 1;
  if (after !== undefined && begin === 0) throw invalidMarker();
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
    ...(imported && importFields(material, simulatedSeconds(kms.clock))),
    ...(rotation && { RotationDate: rotation.date, RotationType: rotation.type }),
  };
}

function materialState(kms: KmsContext, key: StoredKey, { id, imported }: StoredMaterial): string {
  if (imported?.isPending) {
    const isEverywhere = isInReplicas(kms, key, id);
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
