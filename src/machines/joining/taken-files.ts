// The shared files that a home takes along when it leaves etcd (src/store/DESIGN.md, "Moving a
// store"). They are removed afterwards, or a later move to etcd would bring deleted ones back.
import * as fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { flushPathSync } from '../../core/files/flush.js';
import { list, object, oneOf, text } from '../../protocol/schema.js';

const LIST_FILE = 'taken-files.json';

const schema = object({
  v: oneOf(1),
  /** the machine whose home has the copies */
  machine: text({ max: 64 }),
  files: list(text({ max: 8_192 }), { max: Number.MAX_SAFE_INTEGER }),
});

export class TakenFiles {
  readonly #directory: string;
  readonly #listFile: string;

  /** @param directory the shared directory */
  constructor(directory: string) {
    this.#directory = directory;
    this.#listFile = join(directory, LIST_FILE);
  }

  /**
   * Describes the regular files in these entries of the shared directory. A file that is changed or
   * replaced gets another description.
   * @returns each file's path by its description
   */
  describe(names: readonly string[]): Map<string, string> {
    const paths = names.flatMap((name) => listFiles(join(this.#directory, name)));
    return new Map(
      paths.map((path) => {
        const { size, mtimeMs } = fs.lstatSync(path);
        return [`${size} ${mtimeMs} ${relative(this.#directory, path)}`, path];
      }),
    );
  }

  /** Call this once the home has flushed its copies of the described files. */
  record(machine: string, files: readonly string[]): void {
    const content = JSON.stringify({ v: 1, machine, files });
    replaceAtomically(this.#listFile, content, { mode: 0o600, flush: true });
  }

  /** Drops the list, so that no home can later remove files that are in use again. */
  forget(): void {
    if (!fs.existsSync(this.#listFile)) return;
    fs.rmSync(this.#listFile, { force: true });
    flushPathSync(this.#directory);
  }

  /**
   * Removes the files that this machine has recorded, unless they have changed since.
   * @param names the entries of the shared directory in which to look for them
   * @returns false if there is no list of this machine
   * @throws the file system's error, and then keeps the list
   */
  remove(machine: string, names: readonly string[]): boolean {
    const read = () => schema(JSON.parse(fs.readFileSync(this.#listFile, 'utf8')));
    const recorded = tryOr(read, undefined);
    if (recorded?.machine !== machine) return false;
    const present = this.describe(names);
    const paths = recorded.files.flatMap((file) => present.get(file) ?? []);
    for (const path of paths) fs.rmSync(path, { force: true });
    for (const folder of new Set(paths.map((path) => dirname(path)))) flushPathSync(folder);
    this.forget();
    return true;
  }
}

/** Follows no link, because its target may be outside the shared directory. */
function listFiles(path: string): string[] {
  const found = fs.lstatSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory())
    return fs.readdirSync(path).flatMap((name) => listFiles(join(path, name)));
  return found?.isFile() ? [path] : [];
}
