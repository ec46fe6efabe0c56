// Lists the other projects that the archive contains: for people, for the kits and for scanners.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeNpmPackage, readSbom, writeSbom } from '../build/pack-sbom.mjs';
import { findSystemPackage } from './system-packages.mjs';

/**
 * @typedef {object} Component
 * @property {string} name
 * @property {string} license
 * @property {string} source where to get its source code
 * @property {import('../build/pack-sbom.mjs').Part[]} parts its entries in the bill of materials
 */

/** The wheel and the POM take their declarations from this file of the archive. */
export const COMPONENTS_FILE = 'licenses/components.json';

/**
 * Distributions do not name licences in one form, so these are the SPDX names. `product` is the
 * project's name in the NVD, and `version` finds the version in one of its files.
 */
const PROJECTS = {
  softhsm2: {
    files: /^(?:libsofthsm2|softhsm2-util)$/,
    license: 'BSD-2-Clause',
    source: 'https://github.com/softhsm/SoftHSMv2',
    version: /(?<=\0)2\.\d+\.\d+(?=\0)/,
  },
  openssl: {
    files: /^lib(?:crypto|ssl)$/,
    license: 'Apache-2.0',
    source: 'https://github.com/openssl/openssl',
    product: 'openssl:openssl',
    version: /(?<=\0OpenSSL )\d+\.\d+\.\d+(?= )/,
  },
  gcc: {
    files: /^lib(?:stdc\+\+|gcc_s|atomic)$/,
    license: 'GPL-3.0-or-later WITH GCC-exception-3.1',
    source: 'https://ftp.gnu.org/gnu/gcc/',
  },
  sqlite: {
    files: /^libsqlite3$/,
    license: 'blessing',
    source: 'https://sqlite.org/download.html',
  },
  zlib: { files: /^libz$/, license: 'Zlib', source: 'https://zlib.net' },
  zstd: { files: /^libzstd$/, license: 'BSD-3-Clause', source: 'https://github.com/facebook/zstd' },
};

/** Identifies software that comes from no registry or distribution. */
function identifyUpstream(name, version, product) {
  if (version === undefined) return { name, purl: `pkg:generic/${name}` };
  const cpe = product && `cpe:2.3:a:${product}:${version}:*:*:*:*:*:*:*`;
  return { name, version, purl: `pkg:generic/${name}@${version}`, cpe };
}

/** @returns {Component} */
export function describeNode() {
  const { node, openssl } = process.versions;
  const { license, product } = PROJECTS.openssl;
  const program = identifyUpstream('node', node, 'nodejs:node.js');
  const library = identifyUpstream('openssl', openssl.split('+')[0], product);
  return {
    name: `Node.js ${node}`,
    license: 'MIT',
    source: `https://nodejs.org/dist/${process.version}/`,
    parts: [
      { ...program, type: 'Application', license: 'MIT' },
      { ...library, license, description: 'The copy inside Node.js, which the HSMs use too.' },
    ],
  };
}

function findProject(file) {
  const unknown = {
    license: `LicenseRef-${file.replaceAll(/[^a-z0-9]/gi, '-')}`,
    source: `see ${file}.txt`,
  };
  return Object.entries(PROJECTS).find(([, { files }]) => files.test(file)) ?? [file, unknown];
}

/**
 * @param path where the library or program is installed on this machine
 * @returns {Component}
 */
export function describeSystemFile(name, path) {
  const [projectName, project] = findProject(name);
  const readVersion = () => project.version?.exec(readFileSync(path, 'latin1'))?.[0];
  const { source = project.source, ...identity } =
    findSystemPackage(path) ?? identifyUpstream(projectName, readVersion(), project.product);
  const { license } = project;
  return { name, license, source, parts: [{ ...identity, license }] };
}

/** @returns {Component} */
const describePackage = ({ name, version, license }) => ({
  name: `${name} ${version}`,
  license,
  source: `npm pack ${name}@${version}`,
  parts: [describeNpmPackage({ name, version, license })],
});

/** Only some of a project's files contain its version. */
function listParts(components) {
  const parts = components.flatMap((component) => component.parts);
  const versioned = new Set(parts.filter(({ version }) => version).map(({ name }) => name));
  return parts.filter(({ name, version }) => version !== undefined || !versioned.has(name));
}

const INTRODUCTION = `Keyspan is under the Apache License 2.0.
It comes with the software below. This folder has the texts of their licences.

The libraries under the GPL are unmodified copies. The address below each name
is where you get its source code.
`;

/** Adds the archive's components to those of the tarball's bill of materials. */
export async function writeComponents(root, { runtime, packages }) {
  const all = [...runtime, ...[...packages, ...readSbom(root)].map(describePackage)];
  await writeSbom(root, listParts(all));
  const distinct = new Map(
    all.map(({ name, license, source }) => [name, { name, license, source }]),
  );
  const components = [...distinct.values()];
  writeFileSync(join(root, COMPONENTS_FILE), `${JSON.stringify(components, undefined, 2)}\n`);
  const entries = components.map(({ name, license, source }) => `${name}: ${license}\n  ${source}`);
  writeFileSync(join(root, 'licenses/README.txt'), [INTRODUCTION, ...entries, ''].join('\n'));
}
