import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { authorizeKey, findAuthorized } from '../access/authorize.js';
import { changeKeyPart } from '../records/due-keys.js';
import { buildDeletionEventData } from '../key-stores/key-store-events.js';
import { requireState } from '../keys/key.js';
import { findKeyById } from '../keys/key-lookup.js';
import { pendingDeletion } from '../keys/related-keys.js';
import { simulatedSecondsAfter } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

export const DELETION_ACTIONS = {
  ScheduleKeyDeletion: {
    scope: 'own key',
    states: 'delete',
    quota: 15,
    logs: ['DeletionDate', 'KeyState', 'PendingWindowInDays'],
    defaults: { PendingWindowInDays: 30 },
    run: scheduleKeyDeletion,
  },
  CancelKeyDeletion: { scope: 'own key', states: 'cancel', quota: 5, run: cancelKeyDeletion },
} satisfies KmsActions;

/**
 * From the returned date on, requests no longer find the key, and a job then removes it. A primary
 * key with replicas has no deletion date until its replicas are removed.
 */
async function scheduleKeyDeletion(
  kms: KmsContext,
  request: KmsRequest<'ScheduleKeyDeletion'>,
): Promise<KmsResponse> {
  const days = pendingWindow(request.params.PendingWindowInDays);
  const key = findKeyById(kms.records, request, request.params.KeyId);
  const window = ['kms:ScheduleKeyDeletionPendingWindowInDays', [String(days)]] as const;
  const idle = await kms.usage.idleTime(key);
  authorizeKey(kms, request, key, { keys: () => [window, idle] });
  request.call.eventData = buildDeletionEventData(kms.records, key);
  requireState(key, request.rules);
  const pending = pendingDeletion(key, simulatedSecondsAfter(days, kms.clock), days);
  const { state, deletionDate } = pending;
  const response = {
    KeyId: key.arn,
    ...(state === 'PendingDeletion' && { DeletionDate: deletionDate }),
    KeyState: state,
    PendingWindowInDays: days,
  };
  await kms.records.change(request.call, changeKeyPart(key, { ...key, ...pending }), response);
  return response;
}

/**
 * @throws ValidationException outside the range that AWS accepts, which is narrower than in its API
 * model
 */
function pendingWindow(days: number = LIMITS.kms_deletion_window_max_days): number {
  const { kms_deletion_window_min_days: min, kms_deletion_window_max_days: max } = LIMITS;
  if (days >= min && days <= max) return days;
  const message = `PendingWindowInDays must be between ${min} and ${max}`;
  throw new KeyspanError('ValidationException', message);
}

/**
 * Leaves the key disabled, with its rotation schedule, or pending import if it lacks imported
 * material.
 */
async function cancelKeyDeletion(
  kms: KmsContext,
  request: KmsRequest<'CancelKeyDeletion'>,
): Promise<KmsResponse> {
  const key = findAuthorized(kms, request);
  requireState(key, request.rules);
  const isUsable = key.origin !== 'EXTERNAL' || key.imported?.isComplete === true;
  const state = isUsable ? 'Disabled' : 'PendingImport';
  const to = { ...key, state, deletionDate: undefined, pendingWindowDays: undefined } as const;
  const response = { KeyId: key.arn };
  await kms.records.change(request.call, changeKeyPart(key, to), response);
  return response;
}
