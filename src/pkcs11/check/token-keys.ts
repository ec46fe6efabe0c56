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

interface NewKey extends Pick<Namesakes, 'token' | 'id' | 'flags'> {
  readonly isNamed: boolean;
  readonly searchable: SearchableKey | undefined;
}

/** The creation of a key or, without `created`, its destruction. */
export interface KeyChange {
  readonly name: string;
  readonly created?: NewKey;
}

/** Connects the checks of several daemons whose programs use the same tokens. */
export interface SharedKeys {
  write(change: KeyChange): void;
  /** Returns the changes that the others have made since the last call. */
  readNew(): readonly KeyChange[];
}

/** The token keys of a whole check. Handles differ between programs, so it goes by label and id. */
export class TokenKeys {
  readonly #created = new BoundedMap<Namesakes>(LIMITS.p11_check_keys_max);
  readonly #idCounts = new BoundedMap<number>(LIMITS.p11_check_keys_max);
  readonly #unjudged = new BoundedMap<true>(LIMITS.p11_check_keys_max);
  readonly #earlier = new BoundedMap<true>(LIMITS.p11_check_keys_max);
  readonly #ambiguous = new BoundedMap<true>(LIMITS.p11_check_keys_max);

  readonly #shared: SharedKeys | undefined;

  constructor(shared?: SharedKeys) {
    this.#shared = shared;
  }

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
    this.#catchUp();
    const id = nameId(key);
    return id !== undefined && this.#idCounts.has(id);
  }

  add(key: TokenKey, flags: number | undefined, searchable: SearchableKey | undefined): void {
    const [name, isNamed] = [nameTokenKey(key), readNames(key).some((one) => one !== '')];
    const created = { token: key.token, id: nameId(key), flags, isNamed, searchable };
    this.#add(name, created);
    // each installation's cluster has keys of its own
    if (key.token !== undefined) this.#shared?.write({ name, created });
  }

  /** @param searchable known only to the program that has created the key */
  remove(name: string, searchable: SearchableKey | undefined): void {
    this.#catchUp();
    if (this.#created.get(name)?.token !== undefined) this.#shared?.write({ name });
    this.#remove(name, searchable);
  }

  /** Notes a new key, also of a session, whose function or mechanism CloudHSM lacks. */
  addUnjudged(key: TokenKey): void {
    this.#unjudged.set(nameTokenKey(key), true);
  }

  /** @returns undefined for a key whose template was not judged */
  find(name: string): Pick<Namesakes, 'flags'> | undefined {
    this.#catchUp();
    const all = this.#created.get(name);
    if (!all && !this.#unjudged.has(name)) this.#earlier.set(name, true);
    if (all?.isAmbiguous) this.#ambiguous.set(name, true);
    return all;
  }

  *listSearchable(token: string | undefined): Generator<SearchableKey> {
    this.#catchUp();
    for (const all of this.#created.values()) if (all.token === token) yield* all.searchable;
  }

  #catchUp(): void {
    for (const { name, created } of this.#shared?.readNew() ?? []) {
      if (created) this.#add(name, created);
      else this.#remove(name, undefined);
    }
  }

  #add(name: string, { token, id, flags, isNamed, searchable }: NewKey): void {
    const all = this.#created.getOrInsertComputed(name, () => {
      return { token, id, count: 0, flags: 0, isAmbiguous: false, searchable: new Set() };
    });
    this.#countId(all, 1);
    const isKnown = isNamed && flags !== undefined;
    all.isAmbiguous ||= !isNamed || (all.count > 0 && flags !== all.flags);
    all.flags = isKnown && all.flags !== undefined ? flags | all.flags : undefined;
    all.count += 1;
    const hasRoom = all.searchable.size < LIMITS.p11_check_namesakes_max;
    if (searchable && hasRoom) all.searchable.add(searchable);
  }

  #remove(name: string, searchable: SearchableKey | undefined): void {
    const all = this.#created.get(name);
    if (!all) return;
    if (searchable) all.searchable.delete(searchable);
    this.#countId(all, -1);
    all.count -= 1;
    if (all.count === 0) this.#created.delete(name);
  }

  #countId({ id }: Namesakes, change: number): void {
    if (id === undefined) return;
    const count = (this.#idCounts.get(id) ?? 0) + change;
    if (count > 0) this.#idCounts.set(id, count);
    else this.#idCounts.delete(id);
  }
}
