// @module-tag long
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const FILES = {
  'vitest.config.mjs': `
    import Summary from ${JSON.stringify(packageFile('test/support/runner/summary.ts'))};
    const tags = [{ name: 'moon', description: 'it needs the moon', skip: true }];
    export default { test: { globals: true, isolate: false, tags, reporters: [new Summary()] } };`,
  'skips.test.js': `
    test('passes', () => {});
    test('orbits', { tags: 'moon' }, () => {});
    test('gives up', ({ skip }) => skip('it is late'));`,
  'fails.test.js': `test('fails', () => expect(1).toBe(2)); test('passes', () => {});`,
  'rejects.test.js': `
    test('leaves a rejection', () => new Promise((done) => {
      Promise.reject(new Error('unhandled'));
      setTimeout(done, 50);
    }));`,
  'dies.test.js': `test('kills its worker', () => process.kill(process.pid, 'SIGKILL'));`,
  'broken.test.js': `throw new Error('does not load');`,
};

test('a run counts skips with their reasons, and remembers failed files until they pass', () => {
  const cwd = temporaryDirectory();
  const read = (name: string): string => readFileSync(join(cwd, name), 'utf8');
  const listFailed = () => read('node_modules/.cache/keyspan/failed').match(/.+/g)?.toSorted();
  const run = (...filters: string[]): string => {
    const args = [
      packageFile('node_modules/vitest/vitest.mjs'),
      'run',
      '--outputFile.counts=counts',
      ...filters,
    ];
    return spawnSync(process.execPath, args, { cwd, encoding: 'utf8' }).stdout;
  };
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);

  expect(run('skips', 'fails', 'broken').match(/^skipped.+/gm)).toEqual([
    'skipped (it is late): skips.test.js > gives up',
    'skipped (it needs the moon): skips.test.js > orbits',
  ]);
  expect(read('counts')).toBe('2 2 2\n');
  // a run inside a test records no costs
  expect(() => read('node_modules/.cache/keyspan/costs.tsv')).toThrow('ENOENT');
  expect(listFailed()).toEqual(['broken.test.js', 'fails.test.js']);
  run('fails', '-t', 'passes');
  expect(listFailed()).toContain('fails.test.js');

  writeFileSync(join(cwd, 'fails.test.js'), `test('is fixed', () => {});`);
  run('fails');
  expect(read('counts')).toBe('1 0 0\n');
  expect(listFailed()).toEqual(['broken.test.js']);

  run('rejects', 'dies');
  expect(listFailed()).toEqual(['broken.test.js', 'dies.test.js', 'rejects.test.js']);
});

test("a run of scripts/test records each file's costs", () => {
  const cwd = temporaryDirectory();
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  const vitest = packageFile('node_modules/vitest/vitest.mjs');
  const env = { ...process.env, VITEST_WORKER_ID: undefined };
  spawnSync(process.execPath, [vitest, 'run', '--outputFile.counts=counts', 'skips'], { cwd, env });
  const costs = readFileSync(join(cwd, 'node_modules/.cache/keyspan/costs.tsv'), 'utf8');
  expect(costs).toMatch(/^\d+\.\d\t\d+\.\d\tskips\.test\.js\t/);
});
