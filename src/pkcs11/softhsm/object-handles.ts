import type { InstanceObject } from '../../protocol/hsm/partition-frames.js';
import { countBytes, type ObjectSize } from './object-sizes.js';

interface KnownObject {
  readonly handle: number;
  /** `null` for a session object */
  readonly file: string | null;
  /** the object's handle in the current SoftHSM2 instance */
  native: number;
  /** known only for session objects */
  size?: ObjectSize | undefined;
}

/** CK_INVALID_HANDLE. SoftHSM2 rejects it with the error that is appropriate for each call. */
const INVALID = 0;

/**
 * The order in which a search's new objects get their handles. SoftHSM2 goes by their addresses in
 * memory, which follow the files' names in a new process, but are arbitrary in an HSM.
 */
export const byFile = ([, a]: InstanceObject, [, b]: InstanceObject): number =>
  a === b ? 0 : (a ?? '') < (b ?? '') ? -1 : 1;

/**
 * An application's handles for the objects of one token. Handles of token objects stay valid when
 * the SoftHSM2 instance is replaced.
 */
export class ObjectHandles {
  readonly #newHandle: () => number;
  readonly #byHandle = new Map<number, KnownObject>();
  readonly #byNative = new Map<number, KnownObject>();
  readonly #byFile = new Map<string, KnownObject>();
  #sessionBytes = 0;

  constructor(newHandle: () => number) {
    this.#newHandle = newHandle;
  }

  get hasTokenObjects(): boolean {
    return this.#byFile.size > 0;
  }

  get hasSessionObjects(): boolean {
    return this.#byHandle.size > this.#byFile.size;
  }

  /** the total size of the session objects */
  get sessionBytes(): number {
    return this.#sessionBytes;
  }

  getSize(handle: number): ObjectSize | undefined {
    return this.#byHandle.get(handle)?.size;
  }

  /** Does nothing for a token object. */
  setSize(handle: number, size: ObjectSize | undefined): void {
    const object = this.#byHandle.get(handle);
    if (object?.file !== null) return;
    this.#sessionBytes += countBytes(size) - countBytes(object.size);
    object.size = size;
  }

  toNative(handle: number): number {
    return this.#byHandle.get(handle)?.native ?? INVALID;
  }

  findFile(handle: number): string | undefined {
    return this.#byHandle.get(handle)?.file ?? undefined;
  }

  isTokenObject(handle: number): boolean {
    return this.findFile(handle) !== undefined;
  }

  /** @returns the application's handle */
  add([native, file]: InstanceObject): number {
    const known = this.#byNative.get(native);
    if (known) return known.handle;
    const object = { handle: this.#newHandle(), file, native };
    this.#put(object);
    return object.handle;
  }

  #put(object: KnownObject): void {
    this.#byHandle.set(object.handle, object);
    this.#byNative.set(object.native, object);
    if (object.file !== null) this.#byFile.set(object.file, object);
  }

  invalidate(natives: readonly number[]): void {
    for (const native of natives) {
      const object = this.#byNative.get(native);
      if (!object) continue;
      this.setSize(object.handle, undefined);
      this.#byNative.delete(native);
      this.#byHandle.delete(object.handle);
      if (object.file !== null) this.#byFile.delete(object.file);
    }
  }

  /**
   * Maps the handles to a new instance that has the given token objects. Handles of all other
   * objects become invalid.
   */
  rebind(objects: readonly InstanceObject[]): void {
    const kept = objects.flatMap(([native, file]) => {
      const object = file === null ? undefined : this.#byFile.get(file);
      return object ? { ...object, native } : [];
    });
    for (const map of [this.#byHandle, this.#byNative, this.#byFile]) map.clear();
    this.#sessionBytes = 0;
    for (const object of kept) this.#put(object);
  }
}
