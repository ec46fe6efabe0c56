// Bundles the startup code of each program into one file. Otherwise the daemon loads 120 modules
// and 200 package files and an HSM loads 60, which takes a quarter of the startup CPU time. The
// bundles are CommonJS, which Node starts faster. Lazily loaded code goes into chunks next to the
// bundle.
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { rolldown } from 'rolldown';
import {
  ALGORITHM_BUNDLES,
  ALGORITHM_FOLDER,
} from '../../dist/core/packaging/algorithm-packages.js';
import {
  JAVA_TABLES_FOLDER,
  MODULE_FOLDER,
  WATCH_FOLDER,
} from '../../dist/native-files/artifacts.js';
import { writeJavaTables } from '../../dist/pkcs11/module/java-tables.js';
import { writeSources, writeWatchSources } from '../../dist/pkcs11/module/sources.js';
import { KEYS_SOURCE as AWS_KEYS, packAwsData, SOURCE as AWS_DATA } from './pack-aws-data.mjs';
import { BINDING_SOURCES, bindingLoader, packBinding } from './pack-binding.mjs';
import { packConsole } from './pack-console.mjs';
import { LIBRARY, writeLibraryEntries } from './pack-library.mjs';
import { PROGRAMS } from './pack-programs.mjs';
import { describeNpmPackage, writeSbom } from './pack-sbom.mjs';

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
/** koffi's binaries, and two packages that ws uses if they are installed. */
const isNative = (id) => /^(@koromix\/.+|bufferutil|utf-8-validate)$/.test(id);
/** The library leaves the package's dependencies outside, so that applications can share them. */
const isDependency = (id) => id in manifest.dependencies;
const ALIASES = {
  // as a module, it can be left out of a bundle that does not call it
  'fastest-levenshtein': 'fastest-levenshtein/esm/mod.js',
  // this package's main file is UMD, whose imports a bundler cannot follow
  'jsonc-parser': 'jsonc-parser/lib/esm/main.js',
  // koffi has an install script, which pnpm refuses to run, but needs only its prebuilt binary
  koffi: resolve('node_modules/koffi/index.cjs'),
};

const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** A group takes a module with its imports, except those that an earlier group has. */
const groupStages = (dir, stages) => [
  { name: 'entry', tags: ['$initial'] },
  ...stages.map((file) => ({
    name: basename(file, '.js'),
    test: (id) => id === resolve(dir, file),
  })),
];

/** @returns the files that were written, and those that were read */
async function pack({ dir, input, chunks, prologue, stages, transform }, external) {
  const bundle = await rolldown({
    input,
    platform: 'node',
    external,
    transform,
    resolve: { alias: ALIASES },
    plugins: [bindingLoader],
    // treat every warning as an error
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  });
  const { output } = await bundle.write({
    dir,
    entryFileNames: '[name].cjs',
    chunkFileNames: `${chunks}-[name].cjs`,
    format: 'cjs',
    ...(stages && { codeSplitting: { groups: groupStages(dir, stages) } }),
    banner: ({ isEntry }) => (isEntry && prologue) || '',
    comments: { legal: true, annotation: false, jsdoc: false },
  });
  await bundle.close();
  // V8 needs twice the memory and time for source code with non-ASCII characters
  for (const { fileName } of output) {
    const path = join(dir, fileName);
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll(/[^\0-\x7f]/g, escaped));
  }
  for (const name of Object.keys(input)) chmodSync(`${dir}/${name}.cjs`, 0o755);
  return {
    written: output.map(({ fileName }) => join(dir, fileName)),
    read: output.flatMap(({ moduleIds = [] }) => moduleIds),
  };
}

const ISC = `Permission to use, copy, modify, and/or distribute this software for any purpose with
or without fee is hereby granted, provided that the above copyright notice and this permission
notice appear in all copies.

THE SOFTWARE IS PROVIDED "AS IS" AND THE AUTHOR DISCLAIMS ALL WARRANTIES WITH REGARD TO THIS
SOFTWARE INCLUDING ALL IMPLIED WARRANTIES OF MERCHANTABILITY AND FITNESS. IN NO EVENT SHALL THE
AUTHOR BE LIABLE FOR ANY SPECIAL, DIRECT, INDIRECT, OR CONSEQUENTIAL DAMAGES OR ANY DAMAGES
WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN AN ACTION OF CONTRACT, NEGLIGENCE
OR OTHER TORTIOUS ACTION, ARISING OUT OF OR IN CONNECTION WITH THE USE OR PERFORMANCE OF THIS
SOFTWARE.`;

/** For a package that names its licence, but does not contain the text. */
function supplyLicence({ name, license, author }) {
  if (license !== 'ISC') throw new Error(`${name} lacks the text of its licence, ${license}.`);
  return `Copyright (c) ${author} and contributors\n\n${ISC}`;
}

/** The packages that these files belong to, each with its `folder` and its manifest's fields. */
function listPackages(files) {
  const found = files.map((path) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0]);
  return [...new Set(found.filter(Boolean))].map((folder) => ({
    ...JSON.parse(readFileSync(join(folder, 'package.json'))),
    folder,
  }));
}

function formatLicence({ folder, ...about }) {
  const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
  const text = file ? readFileSync(join(folder, file), 'utf8').trim() : supplyLicence(about);
  return `${about.name} ${about.version} (${about.license})\n\n${text}\n`;
}

writeSources('src/pkcs11/module', MODULE_FOLDER, manifest.version);
writeWatchSources('src/pkcs11/module', WATCH_FOLDER, manifest.version);
writeJavaTables(JAVA_TABLES_FOLDER);
// the C++ compiler works while the bundles are written
const packingBinding = packBinding().catch((error) => {
  process.stderr.write(`keyspan: ${error.message}\n`);
  process.exitCode = 1;
});
packAwsData();
const packingConsole = packConsole();
const programs = await Promise.all(
  PROGRAMS.map(([dir, file, name, options]) =>
    pack({ dir, input: { [name]: `${dir}/${file}` }, chunks: name, ...options }, isNative),
  ),
);
// these share no chunk, because an empty chunk would load, and fail only in the middle of a call
const algorithms = await Promise.all(
  Object.entries(ALGORITHM_BUNDLES).map(([name, { module }]) =>
    pack({ dir: ALGORITHM_FOLDER, input: { [name]: module }, chunks: name }),
  ),
);
const library = await pack(LIBRARY, isDependency);
writeLibraryEntries();
const bundles = [...programs, ...algorithms, library];
const bundled = listPackages([
  ...bundles.flatMap(({ read }) => read),
  ...(await packingConsole),
  ...[AWS_DATA, AWS_KEYS, ...BINDING_SOURCES].map((path) => resolve(path)),
]);
writeFileSync('dist/LICENSES.txt', bundled.map(formatLicence).join(`\n${'-'.repeat(72)}\n\n`));
await writeSbom('.', bundled.map(describeNpmPackage));

const written = bundles.flatMap((bundle) => bundle.written);
for (const dir of new Set(written.map(dirname))) {
  const files = readdirSync(dir).map((file) => join(dir, file));
  // remove chunks left over from earlier builds
  for (const file of files) if (file.endsWith('.cjs') && !written.includes(file)) rmSync(file);
}
rmSync('dist/cache', { recursive: true, force: true });

writeFileSync('dist/keyspan.1', execFileSync(process.execPath, ['dist/cli/keyspan.cjs', 'man']));
// the folder that the README puts on the PATH
rmSync('bin', { recursive: true, force: true });
mkdirSync('bin');
for (const [name, path] of Object.entries(manifest.bin)) symlinkSync(`../${path}`, `bin/${name}`);
await packingBinding;
