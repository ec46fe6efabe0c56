// A key's policy follows its seed only when the seed's policy changes, so that a policy which was
// set through KMS survives every start. The key's record has a digest of the seed's last policy.
import { createHash } from 'node:crypto';
import { parseInputJson } from '../../../core/text/input-json.js';
import { checkPolicy } from '../actions/policies.js';
import { changeKey } from '../keys/key-change.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';

/** The layout of the JSON and the order of its fields make no difference. */
export function digestSeedPolicy(policy: string | undefined): string {
  if (policy === undefined) return 'none';
  const text = JSON.stringify(parseInputJson(policy), sortFields);
  return createHash('sha256').update(text).digest('hex');
}

function sortFields(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * - `note`: the key has no record of an earlier seed, so nobody can tell which policy is newer
 * - `replace`: the seed's policy has changed
 */
export type PolicyStep = 'keep' | 'note' | 'replace';

export function choosePolicyStep(key: StoredKey, policy: string | undefined): PolicyStep {
  if (key.seedPolicy === undefined) return 'note';
  return policy === undefined || digestSeedPolicy(policy) === key.seedPolicy ? 'keep' : 'replace';
}

/**
 * Takes the step that `choosePolicyStep` chooses, in one commit.
 * @throws the errors of PutKeyPolicy, and StoreConflict
 */
export async function followSeedPolicy(
  kms: KmsContext,
  request: KmsRequest,
  { key, policy }: { readonly key: StoredKey; readonly policy: string | undefined },
): Promise<PolicyStep> {
  const step = choosePolicyStep(key, policy);
  if (step === 'keep') return step;
  const seedPolicy = digestSeedPolicy(policy);
  if (step === 'note' || policy === undefined) {
    await changeKey(kms, request, key, { seedPolicy });
    return step;
  }
  const options = { key, keyArn: key.arn, bypassLockoutCheck: true, isSeeded: true };
  const principalIds = checkPolicy(kms, policy, request, options);
  await changeKey(kms, request, key, { policy, principalIds, seedPolicy });
  return step;
}
