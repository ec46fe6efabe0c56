import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import { CKA } from '../../../core/pkcs11.js';
import { tryReadExisting } from '../objects.js';
import { listObjectFiles, toLockFile, tokenFolders } from '../softhsm.js';
import type { Handle, ObjectRemover, Token } from '../token.js';
import { FileIndex } from './file-index.js';
import { digestObject, readTokenKey } from './object-digest.js';

/** Up to this many objects, C_DestroyObject is fast enough. */
const SMALL_TOKEN_OBJECTS_MAX = 250;
const INDEX_INTERVAL_MS = 10_000;
/** a batch of this size takes about 5 ms */
const FILES_PER_BATCH = 200;
const BATCH_PAUSE_MS = 5;
/** the temporary name of an object's file, until we know that it was the right file */
const SET_ASIDE = 'removed';
/**
 * The contents of a truncated object file: a new generation number, and then an incomplete
 * attribute. When SoftHSM reads it, it frees the object's memory. It does not do so if the file is
 * only missing.
 */
const TORN_FILE = Buffer.alloc(16, 0x7f);

/**
 * Destroys the objects of a large token by removing their files, because SoftHSM's C_DestroyObject
 * examines every file of the token twice (../DESIGN.md, "Destroying objects").
 */
export class FileRemover implements ObjectRemover {
  readonly #token: Token;
  readonly #userPin: Uint8Array;
  readonly #folder: string;
  #index: FileIndex | undefined;

  /** Also completes a removal during which the previous process was killed. */
  constructor(token: Token, userPin: Uint8Array) {
    this.#token = token;
    this.#userPin = userPin;
    this.#folder = tokenFolders(token.directory)[0] ?? token.directory;
    rmSync(join(this.#folder, SET_ASIDE), { force: true });
  }

  /** Indexes new files from time to time, so that no request waits for thousands of them. */
  indexInBackground(): void {
    const step = (): void => {
      setTimeout(
        step,
        this.indexSome(FILES_PER_BATCH) ? BATCH_PAUSE_MS : INDEX_INTERVAL_MS,
      ).unref();
    };
    setTimeout(step, INDEX_INTERVAL_MS).unref();
  }

  /** Reads up to `count` files ahead of the next removal. Returns false when none are left. */
  indexSome(count: number): boolean {
    return tryOr(() => this.#indexIfLarge()?.readSome(count) ?? false, false);
  }

  remove(handle: Handle): boolean {
    try {
      const name = this.#findFile(handle);
      return name !== undefined && this.#removeIfConfirmed(handle, join(this.#folder, name));
    } catch (cause) {
      throw new KeyspanError('HsmDeviceError', "an object's file cannot be removed", { cause });
    }
  }

  #findFile(handle: Handle): string | undefined {
    const index = this.#indexIfLarge();
    if (!index) return undefined;
    const digest = digestObject(this.#token, handle);
    return digest && index.take(digest);
  }

  #indexIfLarge(): FileIndex | undefined {
    if (this.#index && this.#index.size > SMALL_TOKEN_OBJECTS_MAX) return this.#index;
    if (listObjectFiles(this.#folder).length > SMALL_TOKEN_OBJECTS_MAX) {
      return (this.#index ??= this.#createIndex());
    }
    this.#index?.[Symbol.dispose]();
    this.#index = undefined;
    return undefined;
  }

  #createIndex(): FileIndex | undefined {
    const tokenKey = readTokenKey(this.#folder, this.#userPin);
    return tokenKey && new FileIndex(this.#folder, tokenKey);
  }

  /**
   * Checks that the file belongs to the object, and only then removes it. For the check, a
   * truncated file takes its place, which must make the object disappear.
   */
  #removeIfConfirmed(handle: Handle, path: string): boolean {
    const aside = join(this.#folder, SET_ASIDE);
    const setAside = (): boolean => {
      renameSync(path, aside);
      return true;
    };
    const losesObject = (): boolean => {
      writeFileSync(path, TORN_FILE, { mode: 0o600 });
      return tryReadExisting(this.#token, handle, [CKA.CLASS]) === 'gone';
    };
    // both steps can fail on a full disk, where C_DestroyObject still works
    if (!tryOr(setAside, false)) return false;
    if (!tryOr(losesObject, false)) {
      renameSync(aside, path);
      return false;
    }
    for (const file of [path, aside, toLockFile(path)]) rmSync(file, { force: true });
    return true;
  }
}
