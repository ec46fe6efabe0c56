import type { KeyObject } from 'node:crypto';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Handle } from '../token/token.js';

/** A session object or, for an algorithm that the token lacks, Node.js's key. */
type Loaded = { readonly handle: Handle } | { readonly privateKey: KeyObject };

/** A cache of sealed keys that are ready for use. When it is full, the oldest entry is evicted. */
export class HotSecrets {
  readonly #destroy: (handle: Handle) => void;
  readonly #loaded = new Map<HsmKeyId, Loaded>();

  constructor(destroy: (handle: Handle) => void) {
    this.#destroy = destroy;
  }

  get(id: HsmKeyId): Handle | undefined {
    const loaded = this.#loaded.get(id);
    return loaded && 'handle' in loaded ? loaded.handle : undefined;
  }

  put(id: HsmKeyId, handle: Handle): void {
    this.#add(id, { handle });
  }

  /** Importing an ML-KEM key takes longer than a decapsulation. */
  getPrivateKey(id: HsmKeyId, load: () => KeyObject): KeyObject {
    const loaded = this.#loaded.get(id);
    if (loaded && 'privateKey' in loaded) return loaded.privateKey;
    const privateKey = load();
    this.#add(id, { privateKey });
    return privateKey;
  }

  drop(id: HsmKeyId): void {
    const loaded = this.#loaded.get(id);
    if (!loaded) return;
    this.#loaded.delete(id);
    if ('handle' in loaded) this.#destroy(loaded.handle);
  }

  #add(id: HsmKeyId, loaded: Loaded): void {
    const [oldest] = this.#loaded.size >= LIMITS.hsm_hot_secrets_max ? this.#loaded.keys() : [];
    if (oldest !== undefined) this.drop(oldest);
    this.#loaded.set(id, loaded);
  }
}
