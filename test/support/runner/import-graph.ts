import { listImports, resolveImport, type SourceFile } from './tidy.js';

/** Matches type-only imports, which load no file. */
const TYPES = /^\s*(?:import|export)\s+type\s[^;]*;/gm;

/**
 * Matches the path by which a file starts a program or a worker. `MODULES` maps bundle names to
 * their source modules.
 */
const STARTED = /\bdist\/([\w/]+)\/([\w-]+)\.c?js\b/g;
const MODULES: Readonly<Record<string, string>> = { program: 'main', keyspan: 'main' };

/** Matches the pages that a test reads. */
const PAGES = /\b(?:docs\/[\w-]+\.(?:md|sh)|README\.md|CHANGELOG\.md)\b/g;

/** Starting a program counts as this many import steps. */
const START_STEPS = 5;

interface Link {
  readonly to: string;
  readonly steps: number;
}

/** Records which files load or start which other files. */
export class ImportGraph {
  readonly #links = new Map<string, readonly Link[]>();

  constructor(files: readonly SourceFile[]) {
    for (const { path, text } of files) {
      const specifiers = listImports(text.replaceAll(TYPES, ''));
      const loaded = specifiers.map((name) => resolveImport(path, name) ?? name);
      const started = [...text.matchAll(STARTED)].map(
        ([, folder = '', name = '']) => `src/${folder}/${MODULES[name] ?? name}.ts`,
      );
      this.#links.set(path, [
        ...loaded.map((to) => ({ to, steps: 1 })),
        ...(text.match(PAGES) ?? []).map((to) => ({ to, steps: 1 })),
        ...started.map((to) => ({ to, steps: START_STEPS })),
      ]);
    }
  }

  /**
   * Everything that loading a file loads: project paths, including the file itself, and package
   * names.
   */
  loadedWith(path: string): ReadonlySet<string> {
    const found = new Set<string>();
    const left = [path];
    for (let next = left.pop(); next !== undefined; next = left.pop()) {
      if (found.has(next)) continue;
      found.add(next);
      const links = this.#links.get(next) ?? [];
      left.push(...links.filter(({ steps }) => steps === 1).map(({ to }) => to));
    }
    return found;
  }

  /** For each file that loads or starts one of `targets`, the distance to the nearest target. */
  distances(targets: readonly string[]): ReadonlyMap<string, number> {
    const users = new Map<string, Link[]>();
    for (const [from, links] of this.#links) {
      for (const { to, steps } of links) {
        users.set(to, [...(users.get(to) ?? []), { to: from, steps }]);
      }
    }
    const distances = new Map<string, number>();
    const rings: string[][] = [[...targets]];
    for (let steps = 0; steps < rings.length; steps += 1) {
      for (const path of rings[steps] ?? []) {
        if (distances.has(path)) continue;
        distances.set(path, steps);
        for (const user of users.get(path) ?? []) {
          (rings[steps + user.steps] ??= []).push(user.to);
        }
      }
    }
    return distances;
  }
}
