import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { listImports, withoutComments } from '../scripts/testing/imports.mjs';
import { packageFile } from '../src/core/package-file.js';
import { PROCESSES, rule } from './support/import-rules.js';
import { listTextMatches } from './support/text-matches.js';
import {
  barrels,
  crossings,
  crowded,
  cycles,
  includeCycles,
  brokenReferences,
  nameViolations,
  readFiles,
  subfolderCycles,
  sizeViolations,
  unusedExports,
  importRuleViolations,
  wideLines,
  wordViolations,
  type SourceFile,
} from './support/tidy.js';

const root = packageFile('.').replace(/\/$/, '');
const typescript = ({ path }: SourceFile): boolean => path.endsWith('.ts');
const everything = readFiles(root, [
  'src',
  'test',
  'scripts',
  'docs',
  'jce',
  'kits',
  'native-config',
  'softhsm',
]);
// imports do not tell `.tsx` from `.ts`, and the same rules apply to both
const source = everything
  .filter(({ path }) => path.startsWith('src/'))
  .map(({ path, text }) => ({ path: path.replace(/\.tsx$/, '.ts'), text }))
  .filter(typescript);
const tests = everything.filter(({ path }) => path.startsWith('test/')).filter(typescript);
const scripts = everything
  .filter(({ path }) => path.startsWith('scripts/'))
  .filter(({ path }) => !path.endsWith('/package-lock.json'));
const pages = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'package.json'].map((path) => ({
  path,
  text: readFileSync(join(root, path), 'utf8'),
}));

const markdown = [...everything, ...pages].filter(({ path }) => path.endsWith('.md'));

/** The files that may match on a message, and why. Elsewhere, give the error a `detail`. */
const TEXT_MATCHES = {
  'core/errors/released-wording.ts': 'text without a detail',
  'verdicts/drill/baseline.ts': "a saved row's reason, compared with today's constant",
  'core/errors.ts': 'whether a message is the default one, whatever its words',
  'terminal/error-text.ts': 'commands in backticks, whatever the words around them',
  'cli/help/usage-error.ts': "commander's messages",
  'cloudhsm-client/cli/program.ts': "commander's messages",
  'native-files/artifacts.ts': "the compiler's messages",
  'native-files/lookup.ts': "Node.js's messages",
  'hsm/token/ckr.ts': "pkcs11js's messages",
  'protocol/xks/connection-errors.ts': "OpenSSL's messages",
};

/** A comment about a whole file is written with `//`, at its top. */
const DETACHED_COMMENT = /^\/\*\*(?:(?!\*\/).)*\*\/\n(?:\n|\/\*\*|import )/ms;
const REMINDERS = /\b(?:FIXME|XXX|TODO)\b/;
const PLACES = /\.\.\/shared(?![\w-])|(?<![\w.])\/(?:work|root|Users|home\/(?!runner))\b(?!-)\/?/;

describe('the project', () => {
  test('follows its import rules', () => {
    const rules = Object.assign({}, ...Object.values(PROCESSES));
    expect(importRuleViolations(source, rules)).toEqual([]);
  });

  test('lets no process load the code of another', () => expect(crossings(PROCESSES)).toEqual([]));

  test('has no import cycles', () => {
    expect(cycles(source)).toEqual([]);
    expect(subfolderCycles(source)).toEqual([]);
  });

  test('has no include cycles in its C code', () => {
    const files = everything.filter(({ path }) => /^src\/.+\.[ch]$/.test(path));
    expect(files.length).toBeGreaterThan(10);
    expect(includeCycles(files)).toEqual([]);
  });

  test('has no folder with too many files', () => {
    const all = everything.filter(({ path }) => path.startsWith('src/'));
    expect(crowded(all, 25)).toEqual([]);
  });

  test('stays within its limits on file length and line width', () => {
    const bounds = { lines: 500, columns: 100, exempt: [] };
    expect(sizeViolations([...source, ...tests, ...scripts], bounds)).toEqual([]);
    const shell = everything.filter(({ path }) => /^docs\/.*\.sh$/.test(path));
    expect(shell.length).toBeGreaterThan(10);
    expect(sizeViolations(shell, { ...bounds, columns: 160 })).toEqual([]);
  });

  test('has pages that can be read without scrolling', () => {
    expect(wideLines(markdown, { prose: 200, other: 200 })).toEqual([]);
    const manual = markdown.filter(({ path }) => /^(?:README|docs\/.+)\.md$/.test(path));
    expect(manual.length).toBeGreaterThan(10);
    expect(wideLines(manual, { prose: 140, other: 200 })).toEqual([]);
    const design = markdown.filter(({ path }) => path.startsWith('src/'));
    expect(wideLines(design, { prose: 120, other: 200 })).toEqual([]);
  });

  test('refers to files and headings that exist', () => {
    const all = [...everything, ...pages];
    const design = markdown.filter(({ path }) => path.startsWith('src/'));
    expect(design.length).toBeGreaterThan(5);
    expect(brokenReferences([...design, ...source, ...scripts], all)).toEqual([]);
  });

  test('has meaningful file names and no barrel files', () => {
    const named = [...source, ...tests].map(({ path }) => path);
    expect(nameViolations(named)).toEqual([]);
    const face = ['src/client/client.ts'];
    expect(barrels(source, face)).toEqual([]);
  });

  test('contains no banned words or constructs', () => {
    const own = (path: string): boolean => /tidy(?:\.test)?\.ts$/.test(path);
    // the bytes of a picture may spell any word
    const isText = (path: string): boolean => !/\.(?:png|gz)$/.test(path);
    const written = [...everything, ...pages].filter(({ path }) => isText(path) && !own(path));
    expect(wordViolations(written, { banned: REMINDERS, inComments: true })).toEqual([]);
    expect(wordViolations(written, { banned: PLACES, inComments: true })).toEqual([]);
    const code = (banned: RegExp): string[] =>
      wordViolations(source, { banned, inComments: false });
    expect(code(/\bconsole\.log\b/)).toEqual([]);
    // a property that nobody awaits cannot fail its test
    expect(wordViolations(tests, { banned: /^\s*fc\.assert\(/, inComments: false })).toEqual([]);
    expect(code(/(?::|<|\bas)\s*any\b/)).toEqual([]);
    expect(code(/^export default\b/)).toEqual([]);
    expect(code(/^\s*(?:export\s+)?(?:declare\s+)?(?:const\s+)?(?:enum|namespace)\s/)).toEqual([]);
  });

  test('has no daemon code that relies on the socket paths of its start', () => {
    const folders = Object.keys(PROCESSES['daemon']).map((folder) => `src/${folder}/`);
    const files = source.filter(({ path }) => folders.some((folder) => path.startsWith(folder)));
    // use `locateRuntime(home)` instead
    const banned = /\bhome\.(?:runtime|operatorSocket|pkcs11Socket)\b/;
    expect(wordViolations(files, { banned, inComments: false })).toEqual([]);
  });

  test('names the files at the top of a home only in its layout', () => {
    const files = source.filter(({ path }) => path !== 'src/home/home-contents.ts');
    // add the path to `Home`, where a test finds it and checks that Keyspan recognizes it
    const banned = /\bjoin\([\w.#]*\bhome\.root,/;
    expect(wordViolations(files, { banned, inComments: false })).toEqual([]);
  });

  test('reads messages only where it has no data to decide by', () => {
    const allowed = Object.keys(TEXT_MATCHES).map((path) => `src/${path}`);
    expect(listTextMatches(source).sort()).toEqual(allowed.sort());
  });

  test('has no test that is retried, is skipped without a reason, or accepts any error', () => {
    const banned = /\b(?:test|describe)\.(?:skip|skipIf|runIf|only|todo)\b|\bskip\(\)|\bretry: \d/;
    expect(wordViolations(tests, { banned, inComments: false })).toEqual([]);
    const anyError =
      /(?<!\.not)\.toThrow(?:Error)?\((?:Error|undefined|\/\.\/|expect\.anything\(\))?\)/;
    expect(wordViolations(tests, { banned: anyError, inComments: false })).toEqual([]);
  });

  test('has no doc comment that is attached to nothing', () => {
    const detached = [...source, ...tests].filter(({ text }) => DETACHED_COMMENT.test(text));
    expect(detached.map(({ path }) => path)).toEqual([]);
  });

  test('has nothing in its source that only tests use', () => {
    const entryPoints = ['client/kms-actions', 'testing/testing', 'testing/vitest/fixtures'];
    const paths = entryPoints.map((name) => `src/${name}.ts`);
    expect(unusedExports([...source, ...scripts], paths)).toEqual([]);
  });
});

/** Gives each checker an input that it must reject. */
describe('the checks', () => {
  const file = (path: string, text: string): SourceFile => ({ path, text });

  test('find every kind of import, and ignore comments', () => {
    const text = `
      import 'a';
      import type { B } from 'b';
      import {
        C,
      } from './c.js';
      export { D } from "./d.js";
      const e = await import('./e.js');
      // import 'not';
      /* import 'nor'; */
      const f = 'import x';
    `;
    expect(listImports(text).sort()).toEqual(['./c.js', './d.js', './e.js', 'a', 'b']);
    expect(withoutComments('a // b\n/* c */ "x://y"')).toBe('a \n "x://y"');
  });

  test('find an import that breaks a rule', () => {
    const rules = { a: rule('b', 'ws @x/y'), b: rule('') };
    const files = [
      file(
        'src/a/one.ts',
        "import '../b/two.js';\nimport 'ws';\nimport '@x/y/z';\nimport 'node:fs';",
      ),
      file('src/b/two.ts', "import type { One } from '../a/one.js';"),
      file('src/b/three.ts', "await import('yaml');"),
      file('src/c/four.ts', ''),
    ];
    expect(importRuleViolations(files, rules)).toEqual([
      'src/b/two.ts: ../a/one.js',
      'src/b/three.ts: yaml',
      'src/c/four.ts: the folder has no import rule',
    ]);
  });

  test('find a rule that names a folder of another process', () => {
    const processes = {
      shared: { a: rule(''), b: rule('a c') },
      daemon: { c: rule('a'), d: rule('b c') },
      commands: { e: rule('a d') },
    };
    expect(crossings(processes)).toEqual(['b: c', 'e: d']);
  });

  test('find an import cycle', () => {
    const files = [
      file('src/a/one.ts', "import './two.js';"),
      file('src/a/two.ts', "import '../b/three.js';"),
      file('src/b/three.ts', "import type { A } from '../a/one.js';"),
      file('src/b/four.ts', "import './three.js';"),
    ];
    expect(cycles(files)).toEqual(['src/a/one.ts > src/a/two.ts > src/b/three.ts > src/a/one.ts']);
  });

  test('find an include cycle between C modules', () => {
    const files = [
      file('src/a/one.c', '#include "one.h"\n#include "two.h"'),
      file('src/a/two.c', '#include "two.h"\n#include <one.h>'),
    ];
    expect(includeCycles(files)).toEqual([]);
    const header = file('src/b/two.h', '#include "one.h"');
    expect(includeCycles([...files, header])).toEqual(['one > two > one']);
  });

  test('find a cycle between subfolders, but none through files outside them', () => {
    const files = [
      file('src/a/x/one.ts', "import '../y/two.js';\nimport '../top.js';"),
      file('src/a/y/two.ts', ''),
      file('src/a/y/three.ts', "import '../x/four.js';"),
      file('src/a/x/four.ts', ''),
      file('src/a/top.ts', "import './y/two.js';"),
    ];
    expect(cycles(files)).toEqual([]);
    expect(subfolderCycles(files)).toEqual(['a/x > a/y > a/x']);
    expect(crowded(files, 1)).toEqual(['a/x: 2 files', 'a/y: 2 files']);
  });

  test('find a subfolder that breaks its own import rule', () => {
    const rules = { a: rule('b a/x'), 'a/x': rule(''), b: rule(''), c: rule('a/x') };
    const files = [
      file('src/a/x/one.ts', "import './two.js';\nimport '../y/three.js';\nimport '../../b/f.js';"),
      file('src/a/y/three.ts', "import '../x/one.js';\nimport '../../b/f.js';"),
      file('src/c/four.ts', "import '../a/x/one.js';\nimport '../a/y/three.js';"),
    ];
    expect(importRuleViolations(files, rules)).toEqual([
      'src/a/x/one.ts: ../y/three.js',
      'src/a/x/one.ts: ../../b/f.js',
      'src/c/four.ts: ../a/y/three.js',
    ]);
  });

  test('find files and lines that are too long', () => {
    const bounds = { lines: 2, columns: 3, exempt: ['table.ts'] };
    const files = [
      file('a.ts', 'abc\nabcd\n'),
      file('b.ts', '\n\n\n'),
      file('table.ts', '1\n2\n3\n'),
    ];
    expect(sizeViolations(files, bounds)).toEqual(['a.ts:2: 4 columns', 'b.ts: 3 lines']);
  });

  test('find wide lines in a page', () => {
    const text = ['12345', '| 345 |', '```sh', '12345678', '```', '1234', '    5678'].join('\n');
    expect(wideLines([file('a.md', text)], { prose: 4, other: 7 })).toEqual([
      'a.md:1: 5 columns',
      'a.md:4: 8 columns',
      'a.md:7: 8 columns',
    ]);
  });

  test('find a broken reference', () => {
    const all = [file('src/a/one.ts', ''), file('src/a/DESIGN.md', '## A key, and more\n')];
    const page = file(
      'src/MAP.md',
      '[a](a/DESIGN.md#a-key-and-more) [b](a/DESIGN.md#lost) [c](#c) `src/a` `src/b`',
    );
    const code = file(
      'src/a/two.ts',
      '/**\n * Good (src/a/DESIGN.md,\n * "A key, and more").\n */\n// src/a/DESIGN.md, "Lost"',
    );
    expect(brokenReferences([page, code], [...all, page])).toEqual([
      'src/MAP.md: src/a/DESIGN.md#lost',
      'src/MAP.md: src/MAP.md#c',
      'src/MAP.md: src/b',
      'src/a/two.ts: src/a/DESIGN.md#lost',
    ]);
  });

  test('find a meaningless file name', () => {
    const good = ['src/a/key-ledger.ts', 'test/a/key-ledger.test.ts', 'src/cli/run/run.ts'];
    const bad = ['src/a/utils.ts', 'src/a/keyLedger.ts', 'src/a/index.ts', 'src/a/b/c/d/e.ts'];
    expect(nameViolations(good)).toEqual([]);
    expect(nameViolations(bad)).toHaveLength(bad.length);
  });

  test('find banned words', () => {
    const files = [file('a.ts', '// TODO later\nconst x: any = 1;\n// x: any')];
    expect(wordViolations(files, { banned: REMINDERS, inComments: true })).toHaveLength(1);
    expect(wordViolations(files, { banned: /: any/, inComments: false })).toHaveLength(1);
    // assembled at run time, so that this file does not itself contain such a path
    const roots = ['work', 'root', 'home'].map((name) => `/${name}/x`);
    const places = [`see ${['..', 'shared', 'x'].join('/')}`, ...roots.map((path) => `at ${path}`)];
    for (const text of places) expect(PLACES.test(text)).toBe(true);
    for (const text of ['workspace/root', 'a/home/x', '/tmp/work'])
      expect(PLACES.test(text)).toBe(false);
  });

  test.each([
    ["error.message.startsWith('explicit deny')", true],
    ['/^an HSM holds/.test(message)', true],
    ['reason === SERVER_EXITED', true],
    ["advice?.includes('Ed25519')", true],
    ["message.replace(/\\.$/, '')", false],
    ["reason.split('\\n')", false],
    ["detail?.kind === 'hsm-full'", false],
  ])('judge %s as a match on a message: %s', (text, isMatch) => {
    expect(listTextMatches([file('a.ts', text)])).toEqual(isMatch ? ['a.ts'] : []);
  });

  test('find a barrel file', () => {
    const files = [
      file('src/a/one.ts', "export * from './two.js';"),
      file('src/a/two.ts', "export type { L } from './three.js';\nexport const x = 1;"),
      file(
        'src/a/four.ts',
        "// all\nexport { x } from './two.js';\nexport type { L } from './two.js';",
      ),
      file('src/a/face.ts', "export { a } from './one.js';"),
    ];
    expect(barrels(files, ['src/a/face.ts'])).toEqual(['src/a/one.ts', 'src/a/four.ts']);
  });

  test('find an unused export', () => {
    const names = ['imported', 'packed', 'inner', 'idle'];
    const exported = names.map((name) => `export const ${name} = 1;`).join('\n');
    const files = [
      file('src/a/one.ts', `${exported}\nvoid inner; // idle`),
      file('src/a/two.ts', "import { imported } from './one.js';"),
      file('src/a/face.ts', 'export function idle() {}'),
      file('scripts/build/pack.mjs', "import { packed } from '../../dist/a/one.js';"),
    ];
    expect(unusedExports(files, ['src/a/face.ts'])).toEqual(['src/a/one.ts: idle']);
  });
});
