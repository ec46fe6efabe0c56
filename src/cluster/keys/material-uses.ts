import type { HsmKeyId } from '../../core/ids.js';
import { isGivenUp } from '../../core/recovery/given-up.js';

/** A KMS key, with the HSM keys that are its material. */
interface MaterialUse {
  readonly state: string;
  readonly hsmKeys: readonly HsmKeyId[];
}

type ListUses = (isWanted: (key: HsmKeyId) => boolean) => readonly MaterialUse[];

/**
 * Tells the clusters which of their keys KMS uses. Nothing is remembered, because a deletion can be
 * cancelled at any time. KMS opens after the clusters, and until then each answer is the safe one.
 */
export class MaterialUses {
  #listUses: ListUses | undefined;

  follow(listUses: ListUses): void {
    this.#listUses = listUses;
  }

  /** Selects the keys that are, or may be, the material of a KMS key in any state. */
  selectUsed(keys: readonly HsmKeyId[]): HsmKeyId[] {
    if (!this.#listUses) return [...keys];
    return [...new Set(this.#find(keys).flatMap(({ hsmKeys }) => hsmKeys))];
  }

  /**
   * Selects the material whose KMS keys are all given up.
   * @param keys by default all material
   */
  selectGivenUp(keys?: readonly HsmKeyId[]): Set<HsmKeyId> {
    const uses = this.#find(keys);
    const givenUp = new Set(uses.flatMap(({ hsmKeys }) => hsmKeys));
    const wanted = uses.flatMap(({ state, hsmKeys }) => (isGivenUp(state) ? [] : hsmKeys));
    return givenUp.difference(new Set(wanted));
  }

  #find(keys: readonly HsmKeyId[] | undefined): readonly MaterialUse[] {
    if (!this.#listUses || keys?.length === 0) return [];
    const wanted = keys && new Set(keys);
    return this.#listUses((key) => wanted?.has(key) ?? true);
  }
}
