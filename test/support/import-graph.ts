import { listImports, resolveImport, type SourceFile } from './tidy.js';

/** Matches type-only imports, which load no file. */
const TYPES = /^\s*(?:import|export)\s+type\s[^;]*;/gm;

/** Records which files load which other files. */
export class ImportGraph {
  readonly #imports = new Map<string, readonly string[]>();

  constructor(files: readonly SourceFile[]) {
    for (const { path, text } of files) {
      const specifiers = listImports(text.replaceAll(TYPES, ''));
      this.#imports.set(
        path,
        specifiers.map((name) => resolveImport(path, name) ?? name),
      );
    }
  }

  /**
   * Everything that loading a file loads: project paths, including the file itself, and package
   * names.
   */
  loadedWith(path: string): ReadonlySet<string> {
    const found = new Set([path]);
    for (const file of found) for (const next of this.#imports.get(file) ?? []) found.add(next);
    return found;
  }
}
