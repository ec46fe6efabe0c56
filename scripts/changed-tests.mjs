// Selects the tests for `scripts/test --changed`. Usage: changed-tests.mjs FILE…, which prints the
// test files for these changed files, and fails if a source file has none.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';

/** For files without a test of the same name: where its tests are, if not in the same folder. */
const TESTED_IN = [
  [/^scripts\/test$/, 'scripts/summary.'],
  [/^src\/core\/(?:algorithm-packages|archive-check)\./, 'scripts/archive-damage.'],
  [/^scripts\/archive\//, 'scripts/archive.'],
  [/^scripts\/(?:pack\b|try-package)/, 'scripts/package.'],
  [/^scripts\/benchmarks\//, 'scripts/bench.'],
  [/^container\/|^\.dockerignore$/, 'scripts/container.'],
  [/^\.github\/workflows\//, 'scripts/release.'],
  [/^(?:kits|scripts\/kits|src\/testing\/(?:kit|server))\//, 'kits/'],
  [/^src\/verdicts\/(?:recorder|runner)\//, 'verdicts/check/check.'],
  [/^src\/cluster\/steps\//, 'cli/clusters/cluster.'],
  [/^examples\/(?:go|java|pytest)\/|^test\/examples\//, 'examples/'],
  [/^jce\//, 'jce/'],
  [/^native-config\/aws-cli\//, 'aws/ec2/resources.'],
  [/^native-config\/openssl\//, 'clients/openssl/'],
  [/^native-config\/redirect\//, 'cli/softhsm/redirect.'],
  [/^native-config\/bin\//, 'installation/softhsm/util-wrapper.'],
  [/^native-config\/modules\/|^src\/token\/examination\//, 'cli/pkcs11/modules.'],
  [/^native-config\/pkcs11\//, 'cli/pkcs11/configuration.'],
  [/^softhsm\//, 'token/softhsm.'],
  [/^src\/pkcs11\/(?:module\/)?watch[/-]/, 'pkcs11/watch/watcher.'],
  [/^src\/pkcs11\/module\/.+\.[ch]$/, 'pkcs11/module/module.'],
  [/^src\/pkcs11\/module\/.*?([\w-]+)\.[ch]$/, 'pkcs11/module/$1.'],
  [/^src\/pkcs11\/[^/]+$|^src\/cluster\/objects\//, 'pkcs11/server/'],
  [/^src\/store\/etcd\//, 'conformance/store-etcd.'],
  [/^src\/faults\//, 'faults/application-'],
  [/^src\/machines\/(?:forwarding\/|machine\.)/, 'daemon/machines/follower.'],
  [/^src\/console\/pages\/audit\//, 'console/pages/access.'],
  [/^src\/console\/pages\/(?:cluster|initialization)\//, 'console/pages/clusters.'],
  [/^src\/console\/pages\/(?:connect|tokens|trace)\//, 'console/pages/applications.'],
  [/^src\/console\/pages\/(?:backups|key-stores|users)\//, 'console/pages/operations.'],
];

export const isSource = (path) =>
  /^(?:src|jce|kits|native-config|softhsm)\//.test(path) && !path.endsWith('.md');

/** Of several tests that are not a file's own, the slow ones run only if there is no other. */
function preferQuick(tests) {
  const quick = tests.filter((test) => !test.endsWith('.slow.test.ts'));
  return quick.length > 0 ? quick : tests;
}

/** The tests that are named after a folder or are in it, or else those of the folder above. */
function findForFolder(folder, tests) {
  if (!folder.startsWith('test/')) return [];
  const named = tests.filter((test) => test.startsWith(`${folder}.`));
  if (named.length > 0) return named;
  const inside = tests.filter((test) => dirname(test) === folder);
  return inside.length > 0 ? preferQuick(inside) : findForFolder(dirname(folder), tests);
}

/** The tests that import a helper, or name a page or a script. */
function findUsers(path, tests) {
  const name = path.startsWith('test/') ? `/${basename(path).replace(/\.ts$/, '.js')}'` : path;
  return preferQuick(tests.filter((test) => readFileSync(test, 'utf8').includes(name)));
}

/** @param tests the paths of all test files */
export function selectTests(path, tests) {
  if (path.endsWith('.test.ts')) return tests.filter((test) => test === path);
  const startingWith = (start) => tests.filter((test) => test.startsWith(start));
  const mirrored = `test/${path.replace(/^(?:src|test)\//, '')}`;
  const own = startingWith(mirrored.replace(/(?:\.\w+)?$/, '.'));
  if (own.length > 0) return own;
  const listed = TESTED_IN.flatMap(([pattern, place]) => {
    const match = path.endsWith('.md') ? null : pattern.exec(path);
    return match ? preferQuick(startingWith(`test/${place.replace('$1', match[1])}`)) : [];
  });
  if (listed.length > 0) return listed;
  if (isSource(path)) return findForFolder(dirname(mirrored), tests);
  // such as the programs that a test beside them compiles
  const beside = path.startsWith('test/') ? findForFolder(dirname(path), tests) : [];
  return [...findUsers(path, tests), ...beside];
}

export const listTests = () =>
  readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name}`)
    .sort();

if (import.meta.filename === process.argv[1]) {
  const tests = listTests();
  // its rules apply to every file
  const selected = new Set(['test/tidy.test.ts']);
  for (const path of process.argv.slice(2)) {
    const found = selectTests(path, tests);
    for (const test of found) selected.add(test);
    if (found.length > 0 || !isSource(path) || !existsSync(path)) continue;
    process.stderr.write(`keyspan: ${path} has no tests. Add one at the same path under test,`);
    process.stderr.write(' or a row to TESTED_IN in scripts/changed-tests.mjs.\n');
    process.exitCode = 1;
  }
  process.stdout.write(`${[...selected].join('\n')}\n`);
}
