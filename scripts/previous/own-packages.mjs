// @ts-check
// Gives a release's tests and modules their own version of each package that has broken its API.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** @typedef {Record<string, string>} Versions */

/** Today's vitest runs the tests, so they must import that one. */
const RUNNER = 'vitest';

/**
 * @param {string} checkout
 * @returns {Versions}
 */
function readVersions(checkout) {
  const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  return { ...manifest.dependencies, ...manifest.devDependencies };
}

/**
 * The part of a version that changes with the API: the major one, or before 1.0 the minor one.
 * @param {string | undefined} version
 */
const findSeries = (version) => version?.match(/^(?:0\.)?\d+/)?.[0];

/**
 * The release's packages that today's checkout lacks, or has in an incompatible version.
 * @param {{ released: Versions, current: Versions }} versions
 * @returns {Versions}
 */
export function selectOwnPackages({ released, current }) {
  const own = Object.entries(released).filter(
    ([name, version]) => name !== RUNNER && findSeries(version) !== findSeries(current[name]),
  );
  return Object.fromEntries(own);
}

/**
 * Installs those packages where Node.js finds them before today's.
 * @param {{ stage: string, released: string }} folders
 */
export function installOwnPackages({ stage, released }) {
  const versions = { released: readVersions(released), current: readVersions(stage) };
  const dependencies = selectOwnPackages(versions);
  if (Object.keys(dependencies).length === 0) return;
  const folder = join(stage, 'released-packages');
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies }));
  const options = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  execFileSync('npm', ['install', ...options], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  for (const importer of [released, join(stage, 'test')]) {
    symlinkSync(join(folder, 'node_modules'), join(importer, 'node_modules'));
  }
}
