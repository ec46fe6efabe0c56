import { asBuffer } from '../../core/bytes.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import type { ObjectClass } from '../../protocol/hsm/objects.js';
import type { Template } from '../server/template.js';

export interface TokenKey {
  /** the label of its token */
  readonly token: string | undefined;
  readonly class: ObjectClass;
  readonly template: Template;
}

function readNames({ template }: TokenKey): string[] {
  return [CKA.LABEL, CKA.ID].map((type) => {
    const value = template.value(type);
    return value instanceof Uint8Array ? asBuffer(value).toString('base64') : '';
  });
}

const identify = (key: TokenKey): string => [key.token, key.class, ...readNames(key)].join();

/** The token keys of a whole check. Handles differ between programs, so it goes by label and id. */
export class TokenKeys {
  /** the flags that CloudHSM would have given them */
  readonly #created = new BoundedMap<number | undefined>(LIMITS.p11_check_keys_max);
  readonly #earlier = new BoundedMap<true>(LIMITS.p11_check_keys_max);

  /** how many keys were found whose creation was not seen */
  get earlierCount(): number {
    return this.#earlier.size;
  }

  /** Keys with the same label and id cannot be told apart, so each gets the flags of all. */
  add(key: TokenKey, flags: number | undefined): void {
    const id = identify(key);
    const before = this.#created.has(id) ? this.#created.get(id) : 0;
    const isNamed = readNames(key).some((name) => name !== '');
    const isKnown = isNamed && flags !== undefined && before !== undefined;
    this.#created.set(id, isKnown ? flags | before : undefined);
  }

  /** @returns undefined for a key that existed before the check */
  find(key: TokenKey): { readonly flags: number | undefined } | undefined {
    const id = identify(key);
    if (this.#created.has(id)) return { flags: this.#created.get(id) };
    this.#earlier.set(id, true);
    return undefined;
  }
}
