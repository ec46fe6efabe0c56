import { readdirSync, readFileSync, statSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { monotonic } from '../../core/clock.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { tornReason } from './keys/object-file.js';
import { isObjectFile, readTokenFile, TOKEN_FILES, tokenFolders, toLockFile } from './softhsm.js';

/**
 * Finds damage to the files of an open token. SoftHSM answers from memory, so PKCS #11 would show
 * it only after the next start. Objects are never modified, so any change of a file is damage.
 */
export class TokenFiles {
  readonly #folder: string;
  /** the signature of each file when it was first seen, by name */
  readonly #known = new Map<string, string | undefined>();
  readonly #damage = new Set<string>();
  /** writes in other threads, whose files may be incomplete */
  #writing = 0;
  #nextScanAt = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Treats the current files of the directory's token as intact. */
  constructor(directory: string) {
    this.#folder = tokenFolders(directory)[0] ?? directory;
    for (const name of this.#list()) {
      if (isObjectFile(name) || TOKEN_FILES.includes(name)) {
        this.#known.set(name, this.#signature(name));
      }
    }
  }

  /** Call it after each write. A scan lists the whole folder, so large tokens get fewer scans. */
  noteWrite(): void {
    if (this.#timer) return;
    const begin = monotonic();
    if (begin < this.#nextScanAt) {
      this.#timer = setTimeout(() => {
        this.#timer = undefined;
        this.noteWrite();
      }, this.#nextScanAt - begin).unref();
      return;
    }
    this.#addNewFiles(this.#list());
    this.#nextScanAt = begin + (monotonic() - begin) / LIMITS.token_scan_time_share;
  }

  /** Runs a write in another thread. */
  async whileWriting<T>(write: () => Promise<T>): Promise<T> {
    this.#writing += 1;
    try {
      return await write();
    } finally {
      this.#writing -= 1;
      if (this.#writing === 0) this.noteWrite();
    }
  }

  /** Lists the files that have changed or are gone. Other work runs between batches. */
  async findSuspects(): Promise<Set<string>> {
    const suspects = new Set<string>();
    let checked = 0;
    for (const [name, signature] of this.#known) {
      if (this.#signature(name) !== signature) suspects.add(name);
      checked += 1;
      if (checked % LIMITS.token_check_batch_files === 0) await setImmediate();
    }
    return suspects;
  }

  /**
   * Describes the damage. It stays on the list until the token is opened again.
   * @param objects how many objects the token must have at least
   * @param suspects the result of `findSuspects`, if only those files need to be compared again
   */
  findDamage(objects: number, suspects?: ReadonlySet<string>): string[] {
    const names = this.#list();
    const present = new Set(names);
    for (const [name, signature] of this.#known) {
      if (present.has(name)) {
        if (suspects && !suspects.has(name)) continue;
        if (this.#signature(name) !== signature) this.#damage.add(`file ${name} was changed`);
      } else if (!isObjectFile(name) || present.has(toLockFile(name))) {
        this.#damage.add(`file ${name} is missing`);
      } else {
        // an object that is destroyed loses its lock file too
        this.#known.delete(name);
      }
    }
    this.#addNewFiles(names);
    if (this.#damage.size === 0 && names.filter(isObjectFile).length < objects) {
      this.#damage.add('object files are missing');
    }
    return [...this.#damage];
  }

  #addNewFiles(names: readonly string[]): void {
    if (this.#writing > 0) return;
    for (const name of names) {
      if (this.#known.has(name) || !isObjectFile(name)) continue;
      this.#known.set(name, this.#signature(name));
      const bytes = tryOr(() => readFileSync(`${this.#folder}/${name}`), undefined);
      if (!bytes || tornReason(bytes) !== undefined) this.#damage.add(`file ${name} is torn`);
    }
  }

  #list(): string[] {
    return tryOr(() => readdirSync(this.#folder), []);
  }

  /** Without the ctime, because a change of permissions or a new hard link is not damage. */
  #signature(name: string): string | undefined {
    const path = `${this.#folder}/${name}`;
    if (!isObjectFile(name)) return readTokenFile(path)?.toString('base64');
    const stats = tryOr(() => statSync(path), undefined);
    return stats && `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
  }
}
