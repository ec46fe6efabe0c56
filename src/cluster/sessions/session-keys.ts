import { KeyspanError } from '../../core/errors.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import type { HsmOperation } from '../../protocol/hsm/frames.js';

/** The session keys of one login, each mapped to the only HSM that holds it. */
export class SessionKeys extends Map<HsmKeyId, HsmId> {
  readonly #isActive: (hsm: HsmId) => boolean;
  /** the requests that are creating keys, each with its HSM */
  readonly #creations = new Map<Promise<unknown>, HsmId>();

  constructor(isActive: (hsm: HsmId) => boolean) {
    super();
    this.#isActive = isActive;
  }

  /**
   * The active HSMs that hold the keys. There are several only if the first was full or defective,
   * or lacked the key from which a session key was created.
   */
  get holders(): HsmId[] {
    return [...new Set(this.values())].filter(this.#isActive);
  }

  /** The active HSM on which the login keeps its session keys, if it has any. */
  get hsm(): HsmId | undefined {
    return this.holders[0];
  }

  /** Finds the HSM for a new key: the first that holds other keys, or else is creating one. */
  findHsmForNewKey(avoid: ReadonlySet<HsmId> | undefined): HsmId | undefined {
    const candidates = [...this.holders, ...this.#creations.values()];
    return candidates.find((hsm) => this.#isActive(hsm) && !avoid?.has(hsm));
  }

  /** Waits for a request that creates keys on `hsm`, and adds the keys if it succeeds. */
  async track<T>(creation: Promise<T>, hsm: HsmId, ids: readonly HsmKeyId[]): Promise<T> {
    this.#creations.set(creation, hsm);
    try {
      const result = await creation;
      for (const id of ids) this.set(id, hsm);
      return result;
    } finally {
      this.#creations.delete(creation);
    }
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
}

/**
 * If an operation uses session keys, returns the only HSM that can run it. Any other operation may
 * fail over, even if its session has session keys.
 * @throws KeyspanError HsmKeyNotFound if its session keys are on different HSMs
 */
export function findPinnedHsm(
  sessionKeys: SessionKeys,
  { operation, keys }: PinningEvidence,
): HsmId | undefined {
  // if the HSM with the session keys is not active, any other can search the cluster's keys
  if (operation === 'key-find') return sessionKeys.hsm;
  let pinned: HsmId | undefined;
  for (const key of keys) {
    const home = key && sessionKeys.get(key);
    if (home && pinned && home !== pinned) requireTogether(sessionKeys, [pinned, home]);
    pinned ??= home;
  }
  return pinned;
}

/** If one of the HSMs is down, the operation goes on, and reports the lost key instead. */
function requireTogether({ holders }: SessionKeys, hsms: readonly HsmId[]): void {
  if (!hsms.every((hsm) => holders.includes(hsm))) return;
  const message =
    `the session keys are on different HSMs (${hsms.join(' and ')}), for example because one was ` +
    'full; delete unused session keys and create these again, or use a token key';
  throw new KeyspanError('HsmKeyNotFound', message);
}

type CreationFields = { readonly isSession?: boolean } & Partial<
  Record<'key' | 'publicKey' | 'privateKey', { readonly keyId: HsmKeyId }>
>;

/** If a request creates session keys, returns their ids. */
export function findNewSessionKeys(request: object): HsmKeyId[] | undefined {
  const fields: CreationFields = request;
  if (!fields.isSession) return undefined;
  return [fields.key, fields.publicKey, fields.privateKey].flatMap((key) => key?.keyId ?? []);
}
