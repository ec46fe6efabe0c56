import { equalConstantTime } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { Member } from '../records/member.js';

const STEP_MS = LIMITS.request_timeout_ms;

/**
 * Sends a key's committed record from the ledger to an HSM with an older one. The HSM verifies it.
 * @throws the HSM's error
 */
export async function sendRecord(
  member: Member,
  id: HsmKeyId,
  ledger: KeyLedger,
  requestId?: string,
): Promise<void> {
  const entry = ledger.get(id);
  if (entry?.state !== 'live' || !entry.record) return;
  const { masked, digest } = entry.record;
  const deadline = deadlineIn(STEP_MS);
  const answer = await member.ask('record-apply', { masked }, deadline, requestId);
  const right = answer.revision === entry.revision && equalConstantTime(answer.digest, digest);
  if (!right) throw new KeyspanError('HsmRecordStale');
}

/**
 * Commits a record that is newer on an HSM than in the ledger. HSMs apply only committed records,
 * so the store must have lost that commit.
 * @returns false if the ledger already has this record or a newer one
 */
export async function adoptNewerRecord(
  member: Member,
  id: HsmKeyId,
  ledger: KeyLedger,
): Promise<boolean> {
  const carried = await member.ask('record-extract', { keyId: id }, deadlineIn(STEP_MS));
  const from = await ledger.liveEntry(id);
  return carried.revision > from.entry.revision && (await ledger.updateRecord(from, carried));
}
