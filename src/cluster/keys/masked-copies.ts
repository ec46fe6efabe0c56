import { deadlineIn } from '../../core/deadline.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { readAllPages } from '../../protocol/hsm/paging.js';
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

/** Adds one HSM's keys to `found` page by page, so that they are kept if it fails halfway. */
async function readKeysFrom(
  source: Member,
  ids: readonly HsmKeyId[],
  found: Map<HsmKeyId, Uint8Array>,
): Promise<void> {
  const wanted = [...new Set(ids)].filter((id) => !found.has(id));
  if (wanted.length === 0) return;
  await readAllPages(async (after) => {
    const keyIds = wanted.slice(wanted.findIndex((id) => id === after) + 1);
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const { keys, more } = await source.ask('backup-keys', { keyIds }, deadline);
    for (const { id, masked } of keys) found.set(id, masked);
    return { items: keys, more, last: keys.at(-1)?.id };
  });
}
