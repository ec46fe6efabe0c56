import { copyFileSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkRequirements, loadModules } from '../../src/installation/requirements.js';
import { provideArtifact } from '../../src/native-files/lookup.js';
import { loadOptionalPackage } from '../../src/core/files/optional-package.js';
import { findHome } from '../../src/home/find-home.js';
import { keyspan } from '../support/daemon/command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const check = (path: string): Promise<void> => checkRequirements(findHome(path));

test('accepts new folders, including names with spaces and non-ASCII letters', async () => {
  for (const name of ['new', 'with space', "it's", 'höme', 'a,b;c', 'x/y/z']) {
    await expect(check(join(temporaryDirectory(), name))).resolves.toBeUndefined();
  }
});

test.each([
  ['a=b', 'the character ='],
  ['a#b', 'the character #'],
  ['a\nb', 'a control character'],
  ['x'.repeat(200) + '/' + 'y'.repeat(200) + '/' + 'z'.repeat(200), 'the limit is 489'],
])('refuses a path that SoftHSM2 or SQLite does not support: %j', async (name, message) => {
  await expect(check(join('/tmp', name))).rejects.toThrow(message);
});

test('refuses a folder with other files, and names them', async () => {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'public'));
  for (const name of ['public/index.html', 'a', 'b', 'c', 'd', 'e']) {
    writeFileSync(join(folder, name), '');
  }
  await expect(check(folder)).rejects.toThrow('contains other files (a, b, c, d, e, …)');
});

test('names an optional package that npm left out', async () => {
  await expect(loadModules()).resolves.toBeUndefined();
  expect(() => loadOptionalPackage('@koromix/none')).toThrow(
    /^The package @koromix\/none cannot be loaded \(Cannot find .*with its optional dependencies/,
  );
});

test('names a truncated binary, even if its package goes on to try another', async () => {
  const folder = temporaryDirectory();
  const binary = join(folder, 'glibc.node');
  copyFileSync(await provideArtifact('binding'), binary);
  truncateSync(binary, 9_000);
  const loader = `try { require('./glibc.node'); } catch { require('./musl.node'); }`;
  writeFileSync(join(folder, 'index.js'), loader);
  expect(() => loadOptionalPackage(folder)).toThrow(`(${binary} is truncated)`);
});

test.each([['--pkcs11-profile=softhsm'], ['--token=test:1234']])(
  "%s does not start without koffi's binary",
  async (option) => {
    const hook = join(temporaryDirectory(), 'omit-koffi.cjs');
    const omit = `const { dlopen } = process;
      process.dlopen = (module, path, ...flags) => {
        if (path.includes('koffi')) throw new Error('left out');
        dlopen(module, path, ...flags);
      };`;
    writeFileSync(hook, omit);
    const { code, stderr } = await keyspan(['run', '--hsms', '1', option, '--', 'true'], {
      home: temporaryDirectory(),
      env: { NODE_OPTIONS: `--require ${hook}` },
    });
    expect(stderr).toMatch(/koffi\S+ cannot be loaded \(left out\)/);
    expect(code).toBe(125);
  },
);
