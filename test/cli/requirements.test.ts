import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  checkModules,
  checkRequirements,
  loadModules,
  nativeParts,
} from '../../src/cli/requirements.js';
import { findHome } from '../../src/core/system/home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const check = (path: string) => (): void => checkRequirements(findHome(path));

test('accepts new folders, including names with spaces and non-ASCII letters', () => {
  for (const name of ['new', 'with space', "it's", 'höme', 'a,b;c', 'x/y/z']) {
    expect(check(join(temporaryDirectory(), name))).not.toThrow();
  }
});

test.each([
  ['a=b', 'the character ='],
  ['a#b', 'the character #'],
  ['a\nb', 'a control character'],
  ['x'.repeat(200) + '/' + 'y'.repeat(200) + '/' + 'z'.repeat(200), 'the limit is 489'],
])('refuses a path that SoftHSM2 or SQLite does not support: %j', (name, message) => {
  expect(check(join('/tmp', name))).toThrow(message);
});

test('refuses a folder with other files, and names them', () => {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'public'));
  for (const name of ['public/index.html', 'a', 'b', 'c', 'd', 'e']) {
    writeFileSync(join(folder, name), '');
  }
  expect(check(folder)).toThrow('contains other files (a, b, c, d, e, …)');
});

test('names an optional package that npm left out', () => {
  expect(() => nativeParts({ 'better-sqlite9': 'x.node' })).toThrow(
    /^The package better-sqlite9 is missing, .* Run: npm install better-sqlite9@12, or use Node/,
  );
});

test('names missing native modules and the command that builds them', () => {
  expect(() => loadModules()).not.toThrow();
  expect(() => checkModules([['pkcs11js', '/nowhere/pkcs11.node']])).toThrow(
    /^Native modules are not built: pkcs11js\. Run: npm rebuild .*pkcs11js$/,
  );
});
