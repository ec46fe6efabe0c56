import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const FOLDER = packageFile('scripts/benchmarks');

test('the PKCS #11 benchmark fails when p11-kit is missing, instead of waiting', async () => {
  const PATH = temporaryDirectory();
  const util = await outputIn(PATH, ['which', 'softhsm2-util']);
  symlinkSync(util.trim(), join(PATH, 'softhsm2-util'));
  const program = "await (await import('./pkcs11.mjs')).pkcs11({ root: process.env.PATH })";
  const words = [process.execPath, '--input-type=module', '--eval', program];
  await expect(outputIn(FOLDER, words, { PATH })).rejects.toThrow('spawn p11-kit ENOENT');
});

test.each([
  ["waitFor('it', () => false, { timeoutMs: 10 })", 'Waited 0.01 s for it.'],
  ["withDeadline('It', 10, () => new Promise(() => {}))", 'It did not finish within 0.01 s.'],
])('%s gives up', async (call, message) => {
  const program = `await (await import('./deadlines.mjs')).${call}`;
  const words = [process.execPath, '--input-type=module', '--eval', program];
  await expect(outputIn(FOLDER, words)).rejects.toThrow(message);
});

test('benchmarks start programs only through the module that sets deadlines', () => {
  const starting = readdirSync(FOLDER).filter((name) =>
    readFileSync(join(FOLDER, name), 'utf8').includes('node:child_process'),
  );
  expect(starting).toEqual(['deadlines.mjs']);
});

test("the benchmark of the idle tracer still fits the tracer's interface", async () => {
  const program = "console.log(typeof (await import('./softhsm.mjs')).timeIdleTracer(1))";
  const words = [process.execPath, '--input-type=module', '--eval', program];
  expect(await outputIn(FOLDER, words)).toBe('number\n');
});
