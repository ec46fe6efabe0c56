import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { toSiteId, type Site } from '../../../protocol/keyspan/drill/drill-sites.js';
import type { CallKey } from './pkcs11-keys.js';

/**
 * Keeps the repetition of a failed call at that call's site. A new key, or one that was found again
 * without a name, would otherwise take the number of the next key, and with it the next failure.
 */
export class FailedKeys {
  /** the keys of the failed calls that have not been repeated, by call and process */
  readonly #failed = new Map<string, CallKey>();
  /** the key that stands for each anonymous one that has been seen */
  readonly #known = new BoundedMap<CallKey>(LIMITS.p11_check_keys_max);

  noteFailure({ call, process, key }: Site): void {
    if (key) this.#failed.set(toSiteId({ call, process }), key);
  }

  identify({ call, process }: Omit<Site, 'key'>, key: CallKey): CallKey {
    const id = toSiteId({ call, process });
    const failed = this.#failed.get(id);
    const same = key.isAnonymous
      ? this.#known.getOrInsertComputed(key.id, () => failed ?? key)
      : key;
    if (same.id === failed?.id) this.#failed.delete(id);
    return same;
  }
}
