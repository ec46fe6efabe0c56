import type { HsmId, HsmKeyId } from '../../core/ids.js';
import type { HsmOperation } from '../../protocol/hsm/frames.js';

/** The session keys of one login, each mapped to the only HSM that holds it. */
export class SessionKeys extends Map<HsmKeyId, HsmId> {
  /** The HSM on which the login keeps its session keys, if it has any. */
  get hsm(): HsmId | undefined {
    const [hsm] = this.values();
    return hsm;
  }

  /** Lists the session keys held by HSMs other than `hsm`. */
  notOn(hsm: HsmId | undefined): HsmKeyId[] {
    return [...this].filter(([, holder]) => holder !== hsm).map(([id]) => id);
  }
}

interface PinningEvidence {
  readonly operation: HsmOperation;
  /** the keys that the operation uses */
  readonly keys: readonly (HsmKeyId | undefined)[];
  readonly isActive: (hsm: HsmId) => boolean;
}

/**
 * If an operation uses session keys, returns the only HSM that can run it. Any other operation may
 * fail over, even if its session has session keys.
 */
export function findPinnedHsm(
  sessionKeys: SessionKeys,
  { operation, keys, isActive }: PinningEvidence,
): HsmId | undefined {
  // if the HSM with the session keys is not active, any other can search the cluster's keys
  if (operation === 'key-find') {
    const { hsm } = sessionKeys;
    return hsm && isActive(hsm) ? hsm : undefined;
  }
  for (const key of keys) {
    const home = key && sessionKeys.get(key);
    if (home !== undefined) return home;
  }
  return undefined;
}
