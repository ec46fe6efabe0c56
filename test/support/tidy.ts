import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, normalize } from 'node:path';
import { listImports, resolveImport, withoutComments } from '../../scripts/testing/imports.mjs';

/** A file by its path from the project's root, with forward slashes. */
export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/** What a folder or subfolder of src may import: our folders and subfolders, and packages. */
export interface ImportRule {
  readonly ours: readonly string[];
  readonly packages: readonly string[];
}

/** The rules of the folders that each kind of process loads, and of those that are `shared`. */
export type ImportRulesByProcess = Readonly<Record<string, Readonly<Record<string, ImportRule>>>>;

/** Reads every file below `folders`. */
export function readFiles(root: string, folders: readonly string[]): SourceFile[] {
  return folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => {
        const full = join(entry.parentPath, entry.name);
        const path = full.slice(root.length).replaceAll('\\', '/').replace(/^\//, '');
        return { path, text: readFileSync(full, 'utf8') };
      }),
  );
}

/** Returns `aws/kms/actions` for `src/aws/kms/actions/tags.ts`. */
const getFolder = (path: string): string => path.split('/').slice(1, -1).join('/');

/** Reduces `@scope/name/part` to `@scope/name`, and `name/part` to `name`. */
const getPackageName = (specifier: string): string =>
  specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/');

/** Finds imports that break an import rule. A file follows the nearest folder that has a rule. */
export function importRuleViolations(
  files: readonly SourceFile[],
  rules: Readonly<Record<string, ImportRule>>,
): string[] {
  const innermostFirst = Object.keys(rules).toSorted((a, b) => b.length - a.length);
  const findOwner = (path: string): string =>
    innermostFirst.find((folder) => path.startsWith(`src/${folder}/`)) ?? '';
  return files.flatMap(({ path, text }) => {
    const own = findOwner(path);
    const rule = rules[own];
    if (!rule) return [`${path}: the folder has no import rule`];
    return listImports(text).flatMap((specifier) => {
      if (specifier.startsWith('node:')) return [];
      const target = resolveImport(path, specifier);
      const allowed =
        target === undefined
          ? rule.packages.includes(getPackageName(specifier))
          : [own, ...rule.ours].includes(findOwner(target));
      return allowed ? [] : [`${path}: ${specifier}`];
    });
  });
}

/** Finds rules that let a folder import one that is neither shared nor of its own process. */
export function crossings(processes: ImportRulesByProcess): string[] {
  return Object.values(processes).flatMap((rules) => {
    const allowed = { ...processes['shared'], ...rules };
    return Object.entries(rules).flatMap(([folder, { ours }]) =>
      ours.filter((other) => !(other in allowed)).map((other) => `${folder}: ${other}`),
    );
  });
}

/** Finds import cycles. Each is reported once, as the paths along it. */
export const cycles = (files: readonly SourceFile[]): string[] => findCycles(graph(files));

/** Finds include cycles between C modules. `name.c` and `name.h` count as one module. */
export function includeCycles(files: readonly SourceFile[]): string[] {
  const edges = new Map<string, string[]>();
  for (const { path, text } of files) {
    const name = basename(path).replace(/\.[ch]$/, '');
    const included = [...text.matchAll(/^#include "(.+)\.h"/gm)].map((match) => match[1] ?? '');
    edges.set(name, [...(edges.get(name) ?? []), ...included.filter((one) => one !== name)]);
  }
  return findCycles(edges);
}

function findCycles(edges: ReadonlyMap<string, readonly string[]>): string[] {
  const state = new Map<string, 'open' | 'done'>();
  const found: string[] = [];
  const visit = (path: string, trail: readonly string[]): void => {
    if (state.get(path) === 'done') return;
    if (state.get(path) === 'open') {
      found.push([...trail.slice(trail.indexOf(path)), path].join(' > '));
      return;
    }
    state.set(path, 'open');
    for (const next of edges.get(path) ?? []) visit(next, [...trail, path]);
    state.set(path, 'done');
  };
  for (const path of edges.keys()) visit(path, []);
  return found;
}

/**
 * Finds import cycles between the subfolders of each folder. The folder's own files are ignored.
 */
export function subfolderCycles(files: readonly SourceFile[]): string[] {
  const edges = new Map<string, string[]>();
  for (const [path, targets] of graph(files)) {
    const from = getFolder(path).split('/');
    for (const to of targets.map((target) => getFolder(target).split('/'))) {
      const depth = from.findIndex((name, at) => name !== to[at]) + 1;
      if (depth === 0 || depth > to.length) continue;
      const [importer = '', imported = ''] = [from, to].map((all) => all.slice(0, depth).join('/'));
      edges.set(importer, [...new Set(edges.get(importer)).add(imported)]);
    }
  }
  return findCycles(edges);
}

/**
 * Finds folders with more than `max` files. Files in a subfolder count only toward that subfolder.
 */
export function crowded(files: readonly SourceFile[], max: number): string[] {
  const counts = new Map<string, number>();
  for (const { path } of files) counts.set(getFolder(path), (counts.get(getFolder(path)) ?? 0) + 1);
  return [...counts].flatMap(([subfolder, count]) =>
    count > max ? [`${subfolder}: ${count} files`] : [],
  );
}

function graph(files: readonly SourceFile[]): Map<string, string[]> {
  return new Map(
    files.map(({ path, text }) => [
      path,
      listImports(text).flatMap((specifier) => resolveImport(path, specifier) ?? []),
    ]),
  );
}

const columns = (line: string): number => Array.from(line).length;

/** The formatter keeps a test's title on one line, and also an import of one name. */
const UNWRAPPED = /^\s*(?:test|describe)\(['"`]|^import (?:type )?\{ \w+ \} from/;

/** Files and lines that are too long. */
export function sizeViolations(
  files: readonly SourceFile[],
  bounds: { lines: number; columns: number; exempt: readonly string[] },
): string[] {
  return files.flatMap(({ path, text }) => {
    const lines = text.replace(/\n$/, '').split('\n');
    const long = lines.flatMap((line, at) =>
      columns(line) > bounds.columns && !UNWRAPPED.test(line)
        ? [`${path}:${at + 1}: ${columns(line)} columns`]
        : [],
    );
    const tall = lines.length > bounds.lines && !bounds.exempt.includes(path);
    return tall ? [`${path}: ${lines.length} lines`, ...long] : long;
  });
}

/**
 * Finds Markdown lines that are too wide. Tables and examples cannot wrap, so they may be wider.
 */
export function wideLines(
  pages: readonly SourceFile[],
  columnsMax: { readonly prose: number; readonly other: number },
): string[] {
  return pages.flatMap(({ path, text }) => {
    let isExample = false;
    return text.split('\n').flatMap((line, at) => {
      if (line.startsWith('```')) isExample = !isExample;
      const isProse = !isExample && !/^(?:\||```| {4})/.test(line);
      // a row of a table cannot be broken, and a reader does not see where its links lead
      const shown = line.startsWith('|') ? line.replaceAll(/\]\([^)]*\)/g, ']') : line;
      const wide = columns(shown) > (isProse ? columnsMax.prose : columnsMax.other);
      return wide ? [`${path}:${at + 1}: ${columns(line)} columns`] : [];
    });
  });
}

const toAnchor = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');

/** The anchors that GitHub generates from a page's headings. */
export function anchorsIn(page: string): string[] {
  const anchors = [...page.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => toAnchor(heading));
  // GitHub numbers the repetitions of an anchor
  return anchors.map((anchor, index) => {
    const earlier = anchors.slice(0, index).filter((other) => other === anchor).length;
    return earlier === 0 ? anchor : `${anchor}-${earlier}`;
  });
}

/** A path from the root to a file or folder, optionally with a heading. */
interface Reference {
  readonly path: string;
  readonly anchor?: string | undefined;
}

/** The links of a page, and the paths that it mentions in code spans. */
function referencesOfPage({ path, text }: SourceFile): Reference[] {
  const links = text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g);
  const names = text.matchAll(/`((?:docs|native-config|scripts|softhsm|src|test)\/[\w./-]+)`/g);
  return [
    ...[...links].map(([, to = '', anchor]) => ({
      path: to === '' ? path : normalize(join(dirname(path), to)),
      anchor,
    })),
    ...[...names].map(([, name = '']) => ({ path: name })),
  ];
}

/** Pages that comments name, as in `src/hsm/DESIGN.md, "Masking"`. */
function referencesOfCode({ text }: SourceFile): Reference[] {
  const flat = text.replaceAll(/\n\s*(?:\*|\/\/) /g, ' ');
  const pages = flat.matchAll(/\b((?:docs|src)\/[\w/-]+\.md)\b(?:, "([^"]+)")?/g);
  return [...pages].map(([, path = '', heading]) => ({
    path,
    anchor: heading === undefined ? undefined : toAnchor(heading),
  }));
}

/** Finds references in `files` to files, folders and headings that do not exist in `all`. */
export function brokenReferences(
  files: readonly SourceFile[],
  all: readonly SourceFile[],
): string[] {
  const texts = new Map(all.map(({ path, text }) => [path, text]));
  const isThere = ({ path, anchor }: Reference): boolean => {
    const text = texts.get(path);
    if (text === undefined) return all.some((one) => one.path.startsWith(`${path}/`));
    return anchor === undefined || anchorsIn(text).includes(anchor);
  };
  return files.flatMap((file) => {
    const found = file.path.endsWith('.md') ? referencesOfPage(file) : referencesOfCode(file);
    return found
      .filter((one) => !isThere(one))
      .map(
        ({ path, anchor }) => `${file.path}: ${path}${anchor === undefined ? '' : `#${anchor}`}`,
      );
  });
}

const KEBAB = /^[a-z0-9]+(?:-[a-z0-9]+)*(?:(?:\.slow|\.containers)?\.test)?\.(?:ts|mjs|sh|json)$/;
const BANNED_NAMES = /^(?:utils?|helpers?|common|misc|types|index|managers?)\./;

/**
 * Finds file names that are meaningless or not kebab-case, and folders that are nested too deeply.
 */
export function nameViolations(paths: readonly string[]): string[] {
  return paths.flatMap((path) => {
    const name = path.split('/').at(-1) ?? '';
    if (BANNED_NAMES.test(name)) return [`${path}: says nothing`];
    if (!KEBAB.test(name)) return [`${path}: not kebab-case`];
    return path.split('/').length > 5 ? [`${path}: too deep`] : [];
  });
}

/**
 * Finds lines that match a banned pattern. Comments are searched only if `pattern.inComments` is
 * set.
 */
export function wordViolations(
  files: readonly SourceFile[],
  pattern: { readonly banned: RegExp; readonly inComments: boolean },
): string[] {
  return files.flatMap(({ path, text }) => {
    const searched = pattern.inComments ? text : withoutComments(text);
    const found = searched.split('\n').filter((line) => pattern.banned.test(line));
    return found.map((line) => `${path}: ${line.trim()}`);
  });
}

/**
 * Finds files that only re-export, or that re-export everything from another file. The entry points
 * in `faces` are exempt.
 */
export function barrels(files: readonly SourceFile[], faces: readonly string[]): string[] {
  const passing = /^\s*export\s[^;'"]*?\bfrom\s+['"]\.[^'"]*['"];?/gm;
  const all = /^\s*export\s+(?:type\s+)?\*/m;
  return files
    .filter(({ path, text }) => {
      const code = withoutComments(text);
      const rest = code.replaceAll(passing, '').trim();
      return !faces.includes(path) && (all.test(code) || (rest === '' && code.trim() !== ''));
    })
    .map(({ path }) => path);
}

const EXPORTED = /^export (?:async |abstract )?(?:class|interface|type|function\*?|const) (\w+)/gm;

/**
 * Finds exports that are used neither in their own file nor by an importer in `files`. Scripts
 * import the compiled files. The entry points in `faces` export to users, and are exempt.
 */
export function unusedExports(files: readonly SourceFile[], faces: readonly string[]): string[] {
  const used = new Map<string, Set<string>[]>();
  const own = files.map(({ path, text }) => {
    const code = withoutComments(text);
    const words: string[] = code.match(/\w+/g) ?? [];
    const distinct = new Set(words);
    for (const specifier of listImports(text)) {
      const target = resolveImport(path, specifier)?.replace(/^dist\//, 'src/') ?? specifier;
      used.set(target, [...(used.get(target) ?? []), distinct]);
    }
    return { path, code, words };
  });
  return own
    .filter(({ path }) => path.startsWith('src/') && !faces.includes(path))
    .flatMap(({ path, code, words }) =>
      [...code.matchAll(EXPORTED)]
        .map(([, name = '']) => name)
        .filter((name) => !used.get(path)?.some((others) => others.has(name)))
        .filter((name) => words.indexOf(name) === words.lastIndexOf(name))
        .map((name) => `${path}: ${name}`),
    );
}
