import { deadlineIn } from '../../core/deadline.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Member } from '../records/member.js';

/**
 * Reads masked keys from one HSM after another until all are found.
 * @returns the keys, omitting any that no HSM has
 * @throws KeyspanError the last HSM's error, if no key could be read
 */
export async function readMaskedKeys(
  sources: readonly Member[],
  ids: readonly HsmKeyId[],
): Promise<Map<HsmKeyId, Uint8Array>> {
  const found = new Map<HsmKeyId, Uint8Array>();
  let failure: unknown;
  for (const source of sources) {
    try {
      await readKeysFrom(source, ids, found);
      failure = undefined;
    } catch (error) {
      failure = error;
    }
    if (found.size === ids.length) return found;
  }
  if (failure !== undefined && found.size === 0) throw failure;
  return found;
}

/**
 * Reads keys from one HSM. This takes several requests, because a response holds only as many keys
 * as fit in a frame.
 */
async function readKeysFrom(
  source: Member,
  ids: readonly HsmKeyId[],
  found: Map<HsmKeyId, Uint8Array>,
): Promise<void> {
  for (;;) {
    const keyIds = ids.filter((id) => !found.has(id));
    if (keyIds.length === 0) return;
    const { keys } = await source.ask(
      'backup-keys',
      { keyIds },
      deadlineIn(LIMITS.request_timeout_ms),
    );
    for (const { id, masked } of keys) found.set(id, masked);
    if (keys.length === 0) return;
  }
}
