// The package's exports. Their code and types exist once, as CommonJS, which Jest needs. The ES
// modules only re-export them, so `instanceof` holds across entry points, `import` and `require`.
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, resolve } from 'node:path';

export const LIBRARY = {
  dir: 'dist/library',
  input: {
    client: 'dist/client/client.js',
    testing: 'dist/testing/testing.js',
    'global-setup': 'dist/testing/global-setup.js',
    'vitest-config': 'dist/testing/vitest/config.js',
    'vitest-global-setup': 'dist/testing/vitest/global-setup.js',
    'vitest-worker': 'dist/testing/vitest/worker.js',
  },
  chunks: 'shared',
  // users' bundlers may lack `using`, and an old Node.js must get as far as our refusal
  transform: { target: 'es2025' },
};
/** The bundles that only the kit for vitest loads. They need no types. */
const INTERNAL = new Set(['vitest-global-setup', 'vitest-worker']);
/** These import vitest, which only ES modules can. All that they need is in `vitest-worker`. */
const FIXTURES = 'dist/testing/vitest/fixtures.js';
const ES_MODULES = { vitest: FIXTURES, 'vitest-setup': 'dist/testing/vitest/setup-file.js' };
const TYPES = join(LIBRARY.dir, 'types');
const EMITTED = 'node_modules/.cache/keyspan/declarations';

/** Copies the declarations of `modules`, and all that they import, into a CommonJS folder. */
function copyDeclarations(modules) {
  rmSync(TYPES, { recursive: true, force: true });
  const options = ['-p', 'scripts/build/tsconfig.library.json', '--outDir', EMITTED];
  execFileSync('node_modules/.bin/tsc', options, { stdio: 'inherit' });
  const reached = new Set(modules.map((module) => join(EMITTED, relative('dist', module))));
  for (const module of reached) {
    const path = module.replace(/\.js$/, '.d.ts');
    cpSync(path, join(TYPES, relative(EMITTED, path)));
    for (const [, imported] of readFileSync(path, 'utf8').matchAll(
      /['"](\.\.?\/[\w./-]+\.js)['"]/g,
    )) {
      reached.add(join(dirname(path), imported));
    }
  }
  writeFileSync(join(TYPES, 'package.json'), '{ "type": "commonjs" }\n');
}

function writeEsModules() {
  for (const [name, module] of Object.entries(ES_MODULES)) {
    const code = readFileSync(module, 'utf8').replace("'./worker.js'", "'./vitest-worker.mjs'");
    writeFileSync(join(LIBRARY.dir, `${name}.mjs`), code);
  }
  const types = join(TYPES, relative('dist', FIXTURES));
  renameSync(types.replace(/js$/, 'd.ts'), types.replace(/js$/, 'd.mts'));
  const target = relative(LIBRARY.dir, types.replace(/js$/, 'mjs'));
  writeFileSync(join(LIBRARY.dir, 'vitest.d.mts'), `export * from './${target}';\n`);
}

/** Writes the ES module and the declarations beside each bundle of `LIBRARY`. */
export function writeLibraryEntries() {
  const typed = Object.entries(LIBRARY.input).filter(([name]) => !INTERNAL.has(name));
  copyDeclarations([...typed.map(([, module]) => module), FIXTURES]);
  writeEsModules();
  for (const [name, module] of Object.entries(LIBRARY.input)) {
    const write = (extension, text) => writeFileSync(join(LIBRARY.dir, name + extension), text);
    const exported = createRequire(import.meta.url)(resolve(LIBRARY.dir, `${name}.cjs`));
    const types = `./types/${relative('dist', module)}`;
    // a module with only a default export becomes `module.exports = …`
    const isDefault = typeof exported === 'function';
    const names = isDefault ? 'default' : Object.keys(exported).join(', ');
    write('.mjs', `export { ${names} } from './${name}.cjs';\n`);
    if (INTERNAL.has(name)) continue;
    write('.d.mts', `export ${isDefault ? '{ default }' : '*'} from './${name}.cjs';\n`);
    const main = `declare const main: typeof import('${types}').default;\nexport = main;\n`;
    write('.d.cts', isDefault ? main : `export * from '${types}';\n`);
  }
}
