// Finds a grant that a program knows nothing of: its response was lost, and the repeated request
// has created another one. It still gives access after the program has revoked the one it knows.
import { isDeepStrictEqual } from 'node:util';
import type { Fields } from './created-resources.js';

interface LostGrant {
  readonly terms: Fields;
  isRepeated: boolean;
}

/** A name that differs in each attempt does not prevent a second grant. */
const readTerms = ({ Name: _name, GrantTokens: _tokens, ...terms }: Fields): Fields => terms;

export class LostGrants {
  /** those that still exist, and whose ids the program has not been given; by their ids */
  readonly #grants = new Map<unknown, LostGrant>();

  get hasSecondGrant(): boolean {
    return [...this.#grants.values()].some(({ isRepeated }) => isRepeated);
  }

  noteCreation(params: Fields, { GrantId: id }: Fields, { isLost = false }): void {
    this.#grants.delete(id);
    const terms = readTerms(params);
    for (const grant of this.#grants.values()) {
      grant.isRepeated ||= isDeepStrictEqual(grant.terms, terms);
    }
    if (isLost) this.#grants.set(id, { terms, isRepeated: false });
  }

  noteRemoval({ GrantId: id }: Fields): void {
    this.#grants.delete(id);
  }
}
