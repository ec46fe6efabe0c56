import type { KeyObject } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tryOr } from '../../../core/fallback.js';
import { NewFiles } from '../new-files.js';
import { readObjectFile } from '../softhsm.js';
import { digestFile } from './object-digest.js';

/** Finds a token's object files by the digest of their content. */
export class FileIndex implements Disposable {
  readonly #folder: string;
  readonly #tokenKey: KeyObject;
  readonly #newFiles: NewFiles;
  /** file names by digest; a killed process can leave two copies of an object */
  readonly #names = new Map<string, string[]>();
  readonly #unread: string[];
  /** files that are damaged, or that another thread was still writing */
  readonly #unreadable: string[] = [];

  constructor(folder: string, tokenKey: KeyObject) {
    this.#folder = folder;
    this.#tokenKey = tokenKey;
    this.#newFiles = new NewFiles(folder);
    this.#unread = [...this.#newFiles.known];
  }

  /** about how many objects the token has */
  get size(): number {
    return this.#names.size + this.#unread.length;
  }

  /** Reads up to `count` files ahead of the next `take`. Returns false when none are left. */
  readSome(count: number): boolean {
    if (this.#unread.length > 0) this.#add(this.#unread.splice(-count));
    else for (const name of this.#newFiles.take()) this.#unread.push(name);
    return this.#unread.length > 0;
  }

  /** Takes the file with this digest out of the index. Undefined unless there is exactly one. */
  take(digest: string): string | undefined {
    this.#add([...this.#unread.splice(0), ...this.#unreadable.splice(0), ...this.#newFiles.take()]);
    if (!this.#names.has(digest)) this.#add(this.#newFiles.takeListed());

    // a file may have been changed or deleted since it was indexed
    const names = this.#names.get(digest)?.filter((name) => this.#digest(name) === digest) ?? [];
    if (names.length > 1) return undefined;
    this.#names.delete(digest);
    return names[0];
  }

  [Symbol.dispose](): void {
    this.#newFiles[Symbol.dispose]();
  }

  #add(names: readonly string[]): void {
    for (const name of names) {
      const digest = this.#digest(name);
      if (digest) this.#names.set(digest, this.#names.get(digest)?.concat(name) ?? [name]);
      else if (existsSync(`${this.#folder}/${name}`)) this.#unreadable.push(name);
    }
  }

  #digest(name: string): string | undefined {
    const file = tryOr(() => readObjectFile(`${this.#folder}/${name}`), undefined);
    return file && digestFile(file, this.#tokenKey);
  }
}
