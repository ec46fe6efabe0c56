import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { tryOr } from '../../../core/fallback.js';

/** Returns a string that changes whenever the file or folder does; undefined if it is gone. */
export function readVersion(path: string): string | undefined {
  const stats = tryOr(() => statSync(path), undefined);
  return stats && `${stats.ino} ${stats.size} ${stats.ctimeMs}`;
}

/** Returns the part of a file that must not change. */
type SelectContent = (path: string, file: Buffer) => Uint8Array;

/** Remembers what files should contain. A file is read again only if its metadata has changed. */
export class ExpectedFiles {
  readonly #files = new Map<string, { version: string | undefined; readonly digest: string }>();
  readonly #select: SelectContent;

  constructor(select: SelectContent) {
    this.#select = select;
  }

  has(path: string): boolean {
    return this.#files.has(path);
  }

  /** Expects the file to keep this content, which it has now. */
  expect(path: string, file: Buffer): void {
    this.#files.set(path, { version: readVersion(path), digest: this.#digest(path, file) });
  }

  forget(path: string): void {
    this.#files.delete(path);
  }

  matches(path: string, file: Buffer): boolean {
    return this.#digest(path, file) === this.#files.get(path)?.digest;
  }

  /** Returns undefined if the file is as expected, or if nothing is expected of it. */
  findDifference(path: string): 'is missing' | 'has changed' | undefined {
    const expected = this.#files.get(path);
    if (!expected) return undefined;
    const version = readVersion(path);
    if (version === undefined) return 'is missing';
    if (version === expected.version) return undefined;
    if (!tryOr(() => this.matches(path, readFileSync(path)), false)) return 'has changed';
    expected.version = version;
    return undefined;
  }

  #digest(path: string, file: Buffer): string {
    return createHash('sha256').update(this.#select(path, file)).digest('base64');
  }
}
