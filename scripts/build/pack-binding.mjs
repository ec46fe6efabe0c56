// npm compiles pkcs11js whenever it installs it, so the package does not depend on it. It has
// pkcs11js's JavaScript in its bundles, the compiled binding, and the sources to compile another.
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ARTIFACTS, BINDING_FOLDER } from '../../dist/native-files/artifacts.js';
import { replaceFile, writeDigest } from '../../dist/native-files/build.js';
import { findArtifact, packagedRoot, provideArtifact } from '../../dist/native-files/lookup.js';
import { currentPlatform } from '../../dist/native-files/platform.js';

const SOURCES = {
  'pkcs11js/src': 'src',
  'pkcs11js/includes': 'includes',
  'pkcs11js/LICENSE': 'LICENSE',
  'node-api-headers/include': 'includes',
  'node-api-headers/LICENSE': 'includes/LICENSE',
};
export const BINDING_SOURCES = Object.keys(SOURCES).map((path) => join('node_modules', path));
/** Where node-gyp puts the binding, and where code outside the bundles, such as tests, loads it. */
const INSTALLED = 'node_modules/pkcs11js/build/Release/pkcs11.node';

/** Copies the sources, and compiles them unless npm has already done so. */
export async function packBinding() {
  for (const [from, to] of Object.entries(SOURCES)) {
    cpSync(join('node_modules', from), join(BINDING_FOLDER, to), { recursive: true });
  }
  const roots = [packagedRoot()];
  if (existsSync(INSTALLED) && !findArtifact('binding', roots)) {
    const path = join(packagedRoot(), currentPlatform(), ARTIFACTS.binding.file);
    replaceFile(path, readFileSync(INSTALLED));
    writeDigest(ARTIFACTS.binding, path);
  }
  const path = await provideArtifact('binding', roots);
  if (!existsSync(INSTALLED)) replaceFile(INSTALLED, readFileSync(path));
}

const LOADER = '\0pkcs11js-binding.cjs';

/** The rolldown plugin that makes pkcs11js load the binding through our table. */
export const bindingLoader = {
  name: 'keyspan-binding',
  resolveId: { filter: { id: /\/pkcs11\.node$/ }, handler: () => LOADER },
  load: {
    filter: { id: /pkcs11js-binding\.cjs$/ },
    handler() {
      const lookup = JSON.stringify(resolve('dist/native-files/lookup.js'));
      return `module.exports = require(${lookup}).loadBinding();`;
    },
  },
};
