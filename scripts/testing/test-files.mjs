// What scripts/test and vitest know about a test file without loading it.
//
//   test-files.mjs tools TEST…    prints the tools of test-tools.txt that these tests need
//   test-files.mjs changed FILE…  prints the tests for these changed files
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ImportGraph } from './imports.mjs';

const ROOT = join(import.meta.dirname, '../..');
export const read = (path) => readFileSync(join(ROOT, path), 'utf8');

const listFiles = (folder) =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(
    (name) => `${folder}/${name}`,
  );

export const listTests = () => listFiles('test').filter((path) => path.endsWith('.test.ts'));

export const findTier = (test) => /\.(slow|containers)\.test\.ts$/.exec(test)?.[1] ?? 'default';

/**
 * The tags of a file and of its tests.
 * @returns {string[]}
 */
export const readTags = (test) =>
  read(test).match(/(?<=^(?:\/\/|\/\*\*| \*) @module-tag |\btags: ')[\w-]+/gm) ?? [];

export const TOOL_LINES = read('scripts/testing/test-tools.txt')
  .match(/^\w.+/gm)
  .map((line) => {
    const [tag, names, ...programs] = line.split(/ +/);
    const tools = names.split(',');
    return { tag, tools: tag === 'given' ? [] : tools, programs: [tools[0], ...programs] };
  });

export const listToolLines = (tags) =>
  TOOL_LINES.filter(({ tag }) => ['given', 'always', ...tags].includes(tag));

/** The tests that are named after a file, or else after its folder, or else are in that folder. */
function findMirrored(path, tests) {
  if (path === 'test') return [];
  const named = tests.filter((test) => test.startsWith(`${path}.`) || dirname(test) === path);
  return named.length > 0 ? named : findMirrored(dirname(path), tests);
}

/** A change to the product also runs the tour, and any other the tests that name the file. */
export function selectTests(path, tests) {
  if (path.endsWith('.test.ts')) return tests.filter((test) => test === path);
  const stem = path.replace(/\.\w+$/, '');
  if (/^(?:src|jce|kits|native-config|softhsm)\/.+(?<!\.md)$/.test(path)) {
    const tour = tests.filter((test) => test.startsWith('test/tour/'));
    return [...findMirrored(`test/${stem.replace(/^src\//, '')}`, tests), ...tour];
  }
  const name = path.startsWith('test/') ? `/${basename(stem)}.` : path;
  return tests.filter((test) => test.startsWith(`test/${stem}.`) || read(test).includes(name));
}

/** The tests of the default tier that import one of these files, directly or through others. */
function selectImporters(paths, tests) {
  // imports do not tell `.tsx` from `.ts`
  const asImported = (path) => path.replace(/\.tsx$/, '.ts');
  const modules = ['src', 'test', 'scripts']
    .flatMap(listFiles)
    .filter((path) => /\.(?:tsx?|mjs)$/.test(path))
    .map((path) => ({ path: asImported(path), text: read(path) }));
  const graph = new ImportGraph(modules);
  const importsChange = (test) => {
    const loaded = graph.loadedWith(test);
    return paths.some((path) => loaded.has(asImported(path)));
  };
  return tests.filter((test) => findTier(test) === 'default' && importsChange(test));
}

export const selectForChanges = (paths, tests) => [
  'test/tidy.test.ts',
  'test/imports.test.ts',
  ...paths.flatMap((path) => selectTests(path, tests)),
  ...selectImporters(paths, tests),
];

if (import.meta.filename === process.argv[1]) {
  const [question, ...paths] = process.argv.slice(2);
  const tests = listTests().filter((test) => findTier(test) !== 'containers');
  const found =
    question === 'tools'
      ? listToolLines(paths.flatMap(readTags)).flatMap(({ tools }) => tools)
      : selectForChanges(paths, tests);
  process.stdout.write([...new Set(found)].join('\n'));
}
