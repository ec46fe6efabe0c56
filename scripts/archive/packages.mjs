// Fills the archive's `node_modules` with what package.json needs at run time.
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { packageFile } from '../../dist/core/package-file.js';

/** Sources and source maps, which Node.js never loads. */
const UNUSED = /\.(?:[cm]?ts|map)$/;

const readManifest = (folder) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));

function findPackage(name, from) {
  const folders = createRequire(join(from, 'package.json')).resolve.paths(name);
  return folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
}

/** The folders of all packages that a package depends on, directly or not. */
function listDependencies(folder) {
  const { dependencies = {}, optionalDependencies = {} } = readManifest(folder);
  const names = Object.keys({ ...dependencies, ...optionalDependencies });
  return names.flatMap((name) => {
    const found = findPackage(name, folder);
    if (found !== undefined) return [found, ...listDependencies(found)];
    // npm leaves out the optional packages of other platforms
    if (name in optionalDependencies) return [];
    throw new Error(`The package ${name} is not installed.`);
  });
}

function addPackage(root, source) {
  const { name, version, license } = readManifest(source);
  const target = join(root, 'node_modules', name);
  if (existsSync(target)) throw new Error(`Two versions of the package ${name} are needed.`);
  const filter = (path) => path !== join(source, 'node_modules') && !UNUSED.test(path);
  cpSync(source, target, { recursive: true, dereference: true, filter });
  // a package with only a binary has the licence of the package that loads it
  const file = readdirSync(target).find((one) => /^licen[cs]e/i.test(one));
  if (file) cpSync(join(target, file), join(root, 'licenses', `${name.replace('/', '-')}.txt`));
  return { name, version, license };
}

/** @returns the name, version and licence of each package that it has added */
export const addPackages = (root) =>
  [...new Set(listDependencies(packageFile('.')))].map((source) => addPackage(root, source));
