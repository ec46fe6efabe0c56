// What scripts/test and vitest know about a test file without loading it.
//
//   test-files.mjs tools TEST…    prints the tools of scripts/test-tools.txt that these tests need
//   test-files.mjs changed FILE…  prints the tests for these changed files
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

const ROOT = dirname(import.meta.dirname);
export const read = (path) => readFileSync(join(ROOT, path), 'utf8');

export const listTests = () =>
  readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name}`);

export const findTier = (test) => /\.(slow|containers)\.test\.ts$/.exec(test)?.[1] ?? 'default';

/** The tags of a file and of its tests. */
export const readTags = (test) =>
  read(test).match(/(?<=^(?:\/\/|\/\*\*| \*) @module-tag |\btags: ')[\w-]+/gm) ?? [];

export const TOOL_LINES = read('scripts/test-tools.txt')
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

if (import.meta.filename === process.argv[1]) {
  const [question, ...paths] = process.argv.slice(2);
  const tests = listTests().filter((test) => findTier(test) !== 'containers');
  const found =
    question === 'tools'
      ? listToolLines(paths.flatMap(readTags)).flatMap(({ tools }) => tools)
      : ['test/tidy.test.ts', ...paths.flatMap((path) => selectTests(path, tests))];
  process.stdout.write([...new Set(found)].join('\n'));
}
