import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

const { engines } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8'));
const OLDEST = Number(engines.node.replace('>=', ''));

test.each([
  [OLDEST - 1, 1, /^keyspan: Node\.js \d+\.0\.0 is too old\. Install/],
  [OLDEST, 7, /^$/],
])('on Node.js %i, a command exits with %i', (major, code, message) => {
  const program = `
    import { runEntryPoint } from '${packageFile('dist/core/packaging/entry-point.js')}';
    Object.defineProperty(process.versions, 'node', { value: '${major}.0.0' });
    await runEntryPoint(async () => 7);`;
  const words = ['--input-type=module', '--eval', program];
  const { status, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: code, stderr: expect.stringMatching(message) });
});

test.each([
  ['testing', 'startKeyspan'],
  ['testing', 'connectKeyspan'],
  ['testing', 'shareKeyspan'],
  ['global-setup', 'default'],
  ['vitest-config', 'keyspan'],
])('on an older Node.js, the library %s refuses %s', (bundle, name) => {
  const program = `
    Object.defineProperty(process.versions, 'node', { value: '${OLDEST - 1}.0.0' });
    const library = await import('${packageFile(`dist/library/${bundle}.mjs`)}');
    await Promise.try(library.${name}).catch((error) => console.log(error.code, error.message));
    process.exit();`;
  const words = ['--input-type=module', '--eval', program];
  const { stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect(stdout).toMatch(/^KeyspanConfig Node\.js \d+\.0\.0 is too old\. Install/);
});

test('an older Node.js can parse all that is loaded before a refusal', () => {
  const listBundles = (folder: string, pattern: RegExp): string[] =>
    readdirSync(packageFile(folder))
      .filter((name) => pattern.test(name))
      .map((name) => packageFile(`${folder}/${name}`));
  const bundles = [
    ...listBundles('dist/library', /\.[cm]js$/),
    ...listBundles('dist/cli', /^(?:keyspan|cloudhsm-cli)(?:-entry)?\.cjs$/),
  ];
  const hasUsing = (path: string) => /^\s*(?:await )?using \w+ =/m.test(readFileSync(path, 'utf8'));
  expect(bundles.length).toBeGreaterThan(10);
  expect(bundles.filter(hasUsing)).toEqual([]);
});
