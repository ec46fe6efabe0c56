// Lists the other projects that the archive contains, each as `{ name, license, source }`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findSource } from './system-files.mjs';

/** The wheel and the POM take their declarations from this file of the archive. */
export const COMPONENTS_FILE = 'licenses/components.json';

/** Distributions do not name licences in one form, so these are the SPDX names. */
const PROJECTS = [
  [/^(?:libsofthsm2|softhsm2-util)$/, 'BSD-2-Clause', 'https://github.com/softhsm/SoftHSMv2'],
  [/^lib(?:crypto|ssl)$/, 'Apache-2.0', 'https://github.com/openssl/openssl'],
  [
    /^lib(?:stdc\+\+|gcc_s|atomic)$/,
    'GPL-3.0-or-later WITH GCC-exception-3.1',
    'https://ftp.gnu.org/gnu/gcc/',
  ],
  [/^libsqlite3$/, 'blessing', 'https://sqlite.org/download.html'],
  [/^libz$/, 'Zlib', 'https://zlib.net'],
  [/^libzstd$/, 'BSD-3-Clause', 'https://github.com/facebook/zstd'],
];

export const describeNode = () => ({
  name: `Node.js ${process.versions.node}`,
  license: 'MIT',
  source: `https://nodejs.org/dist/${process.version}/`,
});

/** @param path where the library or program is installed on this machine */
export function describeSystemFile(name, path) {
  const [, license, upstream] = PROJECTS.find(([pattern]) => pattern.test(name)) ?? [];
  return {
    name,
    license: license ?? `LicenseRef-${name.replaceAll(/[^a-z0-9]/gi, '-')}`,
    source: findSource(path) ?? upstream ?? `see ${name}.txt`,
  };
}

/** The packages that scripts/pack.mjs has put into Keyspan's own files. */
function listBundledPackages(root) {
  const text = readFileSync(join(root, 'licenses/bundled-npm-packages.txt'), 'utf8');
  const headings = [...text.matchAll(/(?:^|-{72}\n\n)(\S+) (\S+) \((.+)\)\n/g)];
  return headings.map(([, name, version, license]) => ({ name, version, license }));
}

const describePackage = ({ name, version, license }) => ({
  name: `${name} ${version}`,
  license,
  source: `npm pack ${name}@${version}`,
});

const INTRODUCTION = `Keyspan is under the Apache License 2.0.
It comes with the software below. This folder has the texts of their licences.

The libraries under the GPL are unmodified copies. The address below each name
is where you get its source code.
`;

export function writeComponents(root, { runtime, packages }) {
  const all = [...runtime, ...[...packages, ...listBundledPackages(root)].map(describePackage)];
  const components = [...new Map(all.map((one) => [one.name, one])).values()];
  writeFileSync(join(root, COMPONENTS_FILE), `${JSON.stringify(components, undefined, 2)}\n`);
  const entries = components.map(({ name, license, source }) => `${name}: ${license}\n  ${source}`);
  writeFileSync(join(root, 'licenses/README.txt'), [INTRODUCTION, ...entries, ''].join('\n'));
}
