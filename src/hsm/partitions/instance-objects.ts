import { CKA, CKR } from '../../core/pkcs11.js';
import type { InstanceObject } from '../../protocol/hsm/partition-frames.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import { callMemory, WORD_BYTES } from '../token/instances/native-memory.js';
import { tagType, type WorkingDirectory } from '../token/instances/working-directory.js';
import { callNative } from './native-calls.js';

const PAGE = 1_024;
const ON_TOKEN: P11Attribute = { type: CKA.TOKEN, value: true };

/** Reads all results of a session's search, and leaves the search active. */
export function readSearch(library: LibraryCopy, session: number): number[] {
  using memory = callMemory;
  const [page, count] = [memory.allocate(PAGE * WORD_BYTES), memory.words([0])];
  const handles: number[] = [];
  do {
    library.require('C_FindObjects', [session, page.address, PAGE, count.address]);
    handles.push(...page.words(count.word()));
  } while (count.word() === PAGE);
  return handles;
}

/** Runs a complete search in a session that is hidden from the application. */
export function searchObjects(
  library: LibraryCopy,
  session: number,
  template: readonly P11Attribute[],
): number[] {
  callNative(library, 'C_FindObjectsInit', [session, template]);
  const handles = readSearch(library, session);
  library.require('C_FindObjectsFinal', [session]);
  return handles;
}

/** Tracks the handles that an instance has issued, and the file or session that each belongs to. */
export class InstanceObjects {
  readonly #library: LibraryCopy;
  readonly #directory: WorkingDirectory;
  /** a session that is hidden from the application */
  readonly #session: number;
  readonly #files = new Map<number, string>();
  readonly #owners = new Map<number, number>();

  constructor(library: LibraryCopy, directory: WorkingDirectory, session: number) {
    this.#library = library;
    this.#directory = directory;
    this.#session = session;
  }

  get sessionObjectCount(): number {
    return this.#owners.size;
  }

  /** Returns a token object's file name, or undefined for session objects and unknown handles. */
  findFile(handle: number): string | undefined {
    return this.#files.get(handle);
  }

  add(handle: number, place: { file: string | undefined; session: number }): InstanceObject {
    if (place.file === undefined) this.#owners.set(handle, place.session);
    else this.#files.set(handle, place.file);
    return [handle, place.file ?? null];
  }

  /** Pairs each handle from a search with its file name, or with `null` for a session object. */
  describe(handles: readonly number[]): InstanceObject[] {
    if (handles.some((one) => !this.#files.has(one) && !this.#owners.has(one))) this.#readTags();
    return handles.map((handle) => [handle, this.#files.get(handle) ?? null]);
  }

  /** Lists all token objects that are visible with the current login. */
  listTokenObjects(): InstanceObject[] {
    this.#readTags();
    return [...this.#files];
  }

  #exists(handle: number): boolean {
    using memory = callMemory;
    const { address } = memory.words([0]);
    return this.#library.call('C_GetObjectSize', [this.#session, handle, address]) === CKR.OK;
  }

  /**
   * Finds the file of every visible token object. The files' numbers are read from their tags, with
   * one search per bit.
   */
  #readTags(): void {
    const directory = this.#directory;
    const numbers = new Map<number, number>();
    for (let bit = 0; bit < directory.tagBits; bit += 1) {
      for (const handle of this.#search([{ type: tagType(bit), value: true }, ON_TOKEN])) {
        numbers.set(handle, (numbers.get(handle) ?? 0) | (1 << bit));
      }
    }
    this.#files.clear();
    for (const [handle, number] of numbers) {
      const file = directory.findName(number);
      if (file !== undefined) this.#files.set(handle, file);
    }
  }

  #search(template: readonly P11Attribute[]): number[] {
    return searchObjects(this.#library, this.#session, template);
  }

  /** @returns the same handles */
  forget(handles: readonly number[]): readonly number[] {
    for (const handle of handles) {
      this.#files.delete(handle);
      this.#owners.delete(handle);
    }
    return handles;
  }

  /** Forgets the objects of a closed session, and returns their handles. */
  forgetSession(session: number): readonly number[] {
    return this.forget([...this.#owners].flatMap(([one, owner]) => (owner === session ? one : [])));
  }

  /** Forgets the handles that a logout invalidated, and returns them. */
  forgetInvalid(): readonly number[] {
    const isInvalid = (handle: number): boolean => !this.#exists(handle);
    return this.forget([...this.#files.keys(), ...this.#owners.keys()].filter(isInvalid));
  }
}
