// Reads what source files import, without loading them.
import { dirname, join, normalize } from 'node:path';

/**
 * The text without comments. Strings that look like comments are removed too, but they are rare.
 */
export const withoutComments = (text) =>
  text.replaceAll(/\/\*[\s\S]*?\*\//g, '').replaceAll(/(^|\s)\/\/.*$/gm, '$1');

/** Regular expressions that find imports, because TypeScript 7 has no parser API. */
const IMPORTS = [
  /^\s*(?:import|export)\s[^;'"]*?\bfrom\s+['"]([^'"]+)['"]/gm,
  /^\s*import\s+['"]([^'"]+)['"]/gm,
  /\bimport\(\s*['"]([^'"]+)['"]\s*\)/g,
];

/** Lists everything that a file imports, including type-only and dynamic imports. */
export function listImports(text) {
  const code = withoutComments(text);
  return IMPORTS.flatMap((pattern) => [...code.matchAll(pattern)].map((match) => match[1] ?? ''));
}

/**
 * Resolves `specifier`, as imported by `from`, to a project path. Returns undefined for packages.
 */
export function resolveImport(from, specifier) {
  if (!specifier.startsWith('.')) return undefined;
  return normalize(join(dirname(from), specifier)).replace(/\.js$/, '.ts');
}

/** Matches type-only imports, which load no file. */
const TYPES = /^\s*(?:import|export)\s+type\s[^;]*;/gm;

/** Records which files load which other files. */
export class ImportGraph {
  #imports = new Map();

  constructor(files) {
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
  loadedWith(path) {
    const found = new Set([path]);
    for (const file of found) for (const next of this.#imports.get(file) ?? []) found.add(next);
    return found;
  }
}
