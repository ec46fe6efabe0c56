import type { CompletionResult } from '../../../core/completion.js';
import { isKeyspanError } from '../../../core/errors.js';
import { findKey } from '../keys/key-lookup.js';
import type { Declaration, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

/**
 * Replays the result of a completed request whose response was lost. Most results are stored; long
 * or secret ones are rebuilt.
 */
export async function repeatResult(
  kms: KmsContext,
  request: KmsRequest,
  kept: CompletionResult,
  { replay }: Declaration,
): Promise<KmsResponse> {
  // the cache must include the request's changes, even if the first attempt timed out waiting for
  // them
  await kms.records.catchUp(request.call.deadline);
  recordResource(kms, request);
  return replay?.(kms, request, kept) ?? { ...kept };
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
