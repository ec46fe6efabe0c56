// The steps of `scripts/test --coverage` before and after the tests.
//
//   coverage.mjs prepare  makes the programs in dist run the compiled modules
//   coverage.mjs report   prints what ran, and writes it to coverage/index.html
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { PROGRAMS } from '../build/pack-programs.mjs';

const run = (program, ...args) =>
  execFileSync(`node_modules/.bin/${program}`, args, { stdio: 'inherit' });

/** A bundle leaves out the code that its program never uses, which would be counted as covered. */
function prepare() {
  rmSync('coverage', { recursive: true, force: true });
  for (const [dir, file, name] of PROGRAMS) {
    const path = `${dir}/${name}.cjs`;
    const [, shebang = '', bundle] = /^(#!.*\n)?([^]*)/.exec(readFileSync(path, 'utf8'));
    // a copy that a test packs has only the bundle
    const isHere = `__filename === ${JSON.stringify(realpathSync(path))}`;
    const redirect = `'use strict'; if (${isHere}) return void import('./${file}');`;
    writeFileSync(path, `${shebang}${redirect}\n${bundle}`);
  }
}

/** Source maps are written only now, because each process would copy them into its results. */
function report() {
  run('tsc', '-p', 'tsconfig.json', '--sourceMap', '--noCheck', '--declaration', 'false');
  const modules = readdirSync('dist', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .map((file) => `dist/${file}`);
  // the console's pages, what is left of deleted sources, and modules that have only types
  const excluded = modules.filter(
    (path) => !existsSync(`${path}.map`) || readFileSync(path, 'utf8').startsWith('export {};'),
  );
  const files = ['--all', '--src=dist', '--include=dist/**/*.js'];
  files.push(...excluded.map((path) => `--exclude=${path}`));
  const reporters = ['--reporter=text', '--reporter=html', '--reporter=json'];
  run('c8', 'report', '--temp-directory=coverage/v8', '--merge-async', ...files, ...reporters);
  rmSync('coverage/v8', { recursive: true });
  for (const path of modules) rmSync(`${path}.map`, { force: true });
}

({ prepare, report })[process.argv[2]]();
