// Finds out which tools of scripts/test-tools.txt a test needs. It runs before anything is
// installed. Usage: test-tools.mjs RUN [ARGUMENT…], which prints the tools for the tests that
// vitest selects with these arguments.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { listTests } from './changed-tests.mjs';

const ROOT = dirname(import.meta.dirname);
const read = (path) => readFileSync(join(ROOT, path), 'utf8');

export const findRun = (path) => /\.(slow|containers)\.test\.ts$/.exec(path)?.[1] ?? 'quick';

/** `all` leaves out the tests that need a container engine. */
export const belongsTo = (run, path) =>
  run === 'all' ? findRun(path) !== 'containers' : run === findRun(path);

/** The lines of scripts/test-tools.txt. */
export const TOOL_LINES = read('scripts/test-tools.txt')
  .match(/^\w.+/gm)
  .map((line) => {
    const [kind, names, ...programs] = line.split(/ +/);
    const tools = names.split(',');
    return { kind, tools: kind === 'given' ? [] : tools, programs: [tools[0], ...programs] };
  });

const NAMES = TOOL_LINES.flatMap(({ kind, programs }) => (kind === 'given' ? [] : programs));
const ANY_NAME = NAMES.join('|').replaceAll(/[.+]/g, '\\$&');
/** Matches the name of a program as a whole word. */
const PROGRAM = new RegExp(`(?<![\\w-])(?:${ANY_NAME})(?![\\w-])`, 'g');

/** The files that a test may load or run. Only TypeScript files lead to further ones. */
const FILES = new Set([
  'README.md',
  ...['test', 'docs'].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(
      (name) => `${folder}/${name}`,
    ),
  ),
]);
const FILE_NAME = /(?<![\w./-])[\w./-]+\.(?:[cm]?[jt]s|py|sh|md|txt|java)\b/g;

/** The files that `text` names by a path from its own folder, the project's root or the manual. */
function listNamedFiles(path, text) {
  const candidates = (text.match(FILE_NAME) ?? []).flatMap((name) => [
    join(dirname(path), name.replace(/\.js$/, '.ts')),
    name,
    `docs/${name}`,
  ]);
  return candidates.filter((one) => FILES.has(one));
}

/** Imports of types, and comments other than `// needs: PROGRAM…`. */
const IGNORED = /^import type [^;]+;|^ *(?:\/\/(?! needs:)|\/?\*).*/gm;

const scanned = new Map();

function scan(path) {
  if (!scanned.has(path)) {
    const code = read(path).replaceAll(IGNORED, '');
    const programs = code.replaceAll(/ from '.+';$|\\n/gm, ' ').match(PROGRAM) ?? [];
    scanned.set(path, { programs, files: path.endsWith('.ts') ? listNamedFiles(path, code) : [] });
  }
  return scanned.get(path);
}

const hasTag = (text, tag) =>
  new RegExp(`(?:@module-tag |\\btags: .*')[\\w-]*${tag}\\b`).test(text);

/** The lines of scripts/test-tools.txt that a test file needs. */
export function listNeededLines(test) {
  const files = new Set([test]);
  for (const file of files) for (const next of scan(file).files) files.add(next);
  const named = new Set([...files].flatMap((file) => scan(file).programs));
  const isNamed = (program) => named.has(program);
  return TOOL_LINES.filter(({ kind, programs }) => {
    if (kind === 'given' || kind === 'always') return true;
    if (kind.startsWith('tag:')) return hasTag(read(test), kind.slice('tag:'.length));
    return (kind === 'quick' || findRun(test) !== 'quick') && programs.some(isNamed);
  });
}

/** Options of vitest whose value is the next argument. */
const TAKES_VALUE = /^(?:-t|--testNamePattern|--exclude|--project|--reporter|--maxWorkers|--bail)$/;

/** As in vitest, an argument that is not an option selects the paths that contain it. */
export function chooseTests(run, args) {
  const tests = listTests().filter((test) => belongsTo(run, test));
  const filters = args
    .filter((word, at) => !word.startsWith('-') && !TAKES_VALUE.test(args[at - 1] ?? ''))
    .map((word) =>
      word
        .replace(`${ROOT}/`, '')
        .replaceAll(/^\.\/|:\d+$/g, '')
        .toLowerCase(),
    );
  if (filters.length === 0) return tests;
  return tests.filter((test) => filters.some((filter) => test.includes(filter)));
}

export function listNeededTools(tests) {
  const lines = tests.flatMap((test) => listNeededLines(test));
  return [...new Set(lines.flatMap(({ tools }) => tools))];
}

if (import.meta.filename === process.argv[1]) {
  const [run, ...args] = process.argv.slice(2);
  process.stdout.write(listNeededTools(chooseTests(run, args)).join(' '));
}
