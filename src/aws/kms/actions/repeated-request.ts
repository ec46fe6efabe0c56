import { keyArn } from '../../../core/arn.js';
import type { CompletionResult } from '../../../core/completion.js';
import { isKeyspanError } from '../../../core/errors.js';
import { isKmsKeyId, isMaterialId } from '../../../core/ids.js';
import { assert } from '../../../core/assert.js';
import { grantResponse } from './grants.js';
import { findKey } from '../keys/key-lookup.js';
import { toKeyMetadata, requestedKey, withKeyStore } from './keys.js';
import { repeatedReplication } from './replication.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

/**
 * Replays the result of a completed request whose response was lost. Most results are stored; long
 * or secret ones are rebuilt.
 */
export async function repeatResult(
  kms: KmsContext,
  request: KmsRequest,
  kept: CompletionResult,
): Promise<KmsResponse> {
  // the cache must include the request's changes, even if the first attempt timed out waiting for
  // them
  await kms.records.catchUp(request.call.deadline);
  if (request.action === 'CreateKey') {
    return createdKey(kms, request as KmsRequest<'CreateKey'>, kept);
  }
  if (request.action === 'ReplicateKey') {
    return repeatedReplication(request as KmsRequest<'ReplicateKey'>, kept);
  }
  recordResource(kms, request);
  if (request.action === 'CreateGrant') return grantResponse(kms, String(kept['path']));
  return { ...kept };
}

/** Sets the request's key for the audit record, unless the key was deleted. */
function recordResource({ records }: KmsContext, request: KmsRequest): void {
  const { KeyId: given } = request.params as { readonly KeyId?: string };
  if (given === undefined) return;
  try {
    request.resource = findKey(records, request, given).key.arn;
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
  }
}

function createdKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  { id, material, createdAt }: CompletionResult,
): KmsResponse {
  const [key, currentMaterial] = [String(id), String(material)];
  assert(isKmsKeyId(key), 'the stored result has a key id');
  const record = requestedKey(request, { id: key, createdAt: Number(createdAt) });
  request.resource = keyArn(record.region, record.account, key);
  // a key that is pending import has no material
  if (!isMaterialId(currentMaterial)) return { KeyMetadata: toKeyMetadata(record) };
  return { KeyMetadata: withKeyStore(kms, record, toKeyMetadata({ ...record, currentMaterial })) };
}
