import { asBuffer } from '../../core/bytes.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import { isKeyClass, type ObjectClass } from '../../protocol/hsm/objects.js';
import type { Template } from '../server/template.js';
import type { SearchableKey } from './search-rules.js';

export interface TokenKey {
  /** identifies its token */
  readonly token: string | undefined;
  readonly class: ObjectClass;
  readonly template: Template;
}

/** The keys of one token that have the same class, label and id, and so cannot be told apart. */
interface Namesakes {
  readonly token: string | undefined;
  /** the result of `nameId` */
  readonly id: string | undefined;
  count: number;
  /** the flags that CloudHSM would have given any of them */
  flags: number | undefined;
  /** whether a program that finds one of them may lack some of those flags unnoticed */
  isAmbiguous: boolean;
  readonly searchable: Set<SearchableKey>;
}

function readNames({ template }: TokenKey): string[] {
  return [CKA.LABEL, CKA.ID].map((type) => {
    const value = template.value(type);
    return value instanceof Uint8Array ? asBuffer(value).toString('base64') : '';
  });
}

export const nameTokenKey = (key: TokenKey): string =>
  [key.token, key.class, ...readNames(key)].join();

/** Like `nameTokenKey`, but without the label. Undefined unless it is a key with an id. */
function nameId(key: TokenKey): string | undefined {
  const [, id] = readNames(key);
  return id && isKeyClass(key.class) ? [key.token, key.class, id].join() : undefined;
}

/** The token keys of a whole check. Handles differ between programs, so it goes by label and id. */
export class TokenKeys {
  readonly #created = new BoundedMap<Namesakes>(LIMITS.p11_check_keys_max);
  readonly #idCounts = new BoundedMap<number>(LIMITS.p11_check_keys_max);
  readonly #unjudged = new BoundedMap<true>(LIMITS.p11_check_keys_max);
  readonly #earlier = new BoundedMap<true>(LIMITS.p11_check_keys_max);
  readonly #ambiguous = new BoundedMap<true>(LIMITS.p11_check_keys_max);

  /** how many keys were found that could not be told from others */
  get ambiguousCount(): number {
    return this.#ambiguous.size;
  }

  /** how many keys were found whose creation was not seen */
  get earlierCount(): number {
    return this.#earlier.size;
  }

  /** Whether the check has seen the creation of a key with this class and id that still exists. */
  isIdTaken(key: TokenKey): boolean {
    const id = nameId(key);
    return id !== undefined && this.#idCounts.has(id);
  }

  add(key: TokenKey, flags: number | undefined, searchable: SearchableKey | undefined): void {
    const all = this.#created.getOrCreate(nameTokenKey(key), () => {
      const [token, id] = [key.token, nameId(key)];
      return { token, id, count: 0, flags: 0, isAmbiguous: false, searchable: new Set() };
    });
    this.#countId(all, 1);
    const isNamed = readNames(key).some((name) => name !== '');
    const isKnown = isNamed && flags !== undefined;
    all.isAmbiguous ||= !isNamed || (all.count > 0 && flags !== all.flags);
    all.flags = isKnown && all.flags !== undefined ? flags | all.flags : undefined;
    all.count += 1;
    const hasRoom = all.searchable.size < LIMITS.p11_check_namesakes_max;
    if (searchable && hasRoom) all.searchable.add(searchable);
  }

  /** @param searchable known only to the program that has created the key */
  remove(name: string, searchable: SearchableKey | undefined): void {
    const all = this.#created.get(name);
    if (!all) return;
    if (searchable) all.searchable.delete(searchable);
    this.#countId(all, -1);
    all.count -= 1;
    if (all.count === 0) this.#created.delete(name);
  }

  /** Notes a new key, also of a session, whose function or mechanism CloudHSM lacks. */
  addUnjudged(key: TokenKey): void {
    this.#unjudged.set(nameTokenKey(key), true);
  }

  /** @returns undefined for a key whose template was not judged */
  find(name: string): Pick<Namesakes, 'flags'> | undefined {
    const all = this.#created.get(name);
    if (!all && !this.#unjudged.has(name)) this.#earlier.set(name, true);
    if (all?.isAmbiguous) this.#ambiguous.set(name, true);
    return all;
  }

  *listSearchable(token: string | undefined): Generator<SearchableKey> {
    for (const all of this.#created.values()) if (all.token === token) yield* all.searchable;
  }

  #countId({ id }: Namesakes, change: number): void {
    if (id === undefined) return;
    const count = (this.#idCounts.get(id) ?? 0) + change;
    if (count > 0) this.#idCounts.set(id, count);
    else this.#idCounts.delete(id);
  }
}
