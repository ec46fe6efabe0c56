// An on-demand rotation that takes time, under `--require-waits` or `--time-scale`.
import { newCall, type Call } from '../../../core/call.js';
import { deadlineIn, type Deadline } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { waitForOutcome, type SlowStep } from '../../../core/tasks/required-waits.js';
import { retryOnConflict } from '../../../store/change.js';
import { simulatedSeconds, type StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { findPendingMaterial } from '../keys/imported-materials.js';
import { changeWithReplicas, findPrimary } from '../keys/related-keys.js';
import { countRotation, rotate, rotateToImported } from './rotating.js';

/** AWS was recorded to take 48 to 460 seconds. This is multiplied by the time scale. */
const ROTATION_MS = 120_000;

/**
 * Records that a rotation is in progress. No material changes until it is finished.
 * @throws StoreConflict if the key has changed in the meantime
 */
export async function beginRotation(
  { records, clock, timeScale }: KmsContext,
  call: Call,
  key: StoredKey,
): Promise<void> {
  const pendingRotation = {
    startedAt: simulatedSeconds(clock),
    dueMs: clock.steady() + ROTATION_MS * timeScale,
  };
  const part = changeWithReplicas(records, key, { pendingRotation });
  await records.change(call, part, { KeyId: key.arn });
}

/**
 * Completes the rotation that `seen` has in progress, unless that has already happened.
 * @param seen the key in any of its regions
 * @throws the errors of the vaults and the store
 */
export async function finishRotation(
  kms: KmsContext,
  seen: StoredKey,
  deadline: Deadline,
): Promise<void> {
  // a call of its own, so that the commit does not count as the result of a client's request
  const call = { ...newCall(), deadline };
  await retryOnConflict(async () => {
    await kms.records.catchUp(deadline);
    await tryToFinish(kms, call, seen);
  });
}

async function tryToFinish(kms: KmsContext, call: Call, seen: StoredKey): Promise<void> {
  const key = findRotating(kms, seen);
  if (!key) return;
  if (key.origin !== 'EXTERNAL') {
    return await rotate(kms, { call }, key, 'ON_DEMAND', () => {
      const now = findRotating(kms, seen);
      if (!now) throw new KeyspanError('StoreConflict');
      return { now, changes: countRotation(now) };
    });
  }
  // as on AWS, this may have replaced the material that was pending when the rotation began
  const pending = findPendingMaterial(kms.records, key);
  if (pending) return await rotateToImported(kms, call, key, pending.id);
  // the material was deleted, so the key keeps its current one
  const part = changeWithReplicas(kms.records, key, { pendingRotation: undefined });
  await kms.records.change(call, part);
}

/** Returns the primary key, if the rotation that `seen` had is still in progress. */
function findRotating({ records }: KmsContext, seen: StoredKey): StoredKey | undefined {
  const key = records.key(seen.account, seen.region, seen.id);
  if (!key?.pendingRotation) return undefined;
  const isSame =
    key.pendingRotation.dueMs === seen.pendingRotation?.dueMs &&
    key.onDemandRotations === seen.onDemandRotations;
  return isSame ? findPrimary(records, key) : undefined;
}

/** Lists the key's on-demand rotation, if one is in progress. */
export function listRotationSteps(kms: KmsContext, key: StoredKey): SlowStep[] {
  if (!key.pendingRotation) return [];
  const finish = (): Promise<void> =>
    waitForOutcome(finishRotation(kms, key, deadlineIn(LIMITS.request_timeout_ms)));
  return [{ resource: key.id, dueMs: key.pendingRotation.dueMs, finish }];
}
