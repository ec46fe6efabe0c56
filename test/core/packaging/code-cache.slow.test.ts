// @module-tag disk
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'code-'))));
afterEach(() => rmSync(root, { recursive: true }));

const BUNDLE = `#!/usr/bin/env node
const { basename } = require('node:path');
exports.answer = () => [41 + 1, basename(__filename), typeof module.id, this === exports];
exports.fail = () => { throw new Error('where'); };
`;
const write = (source: string): void => writeFileSync(join(root, 'part.cjs'), source);
const cacheFile = (): string => join(root, 'cache', readdirSync(join(root, 'cache'))[0] ?? '');

/** Runs a program that loads the bundle as Keyspan's programs do, and returns its output. */
function run(expression: string): string {
  const subject = packageFile('dist/core/packaging/code-cache.js');
  const program = `
    import { createRequire } from 'node:module';
    import { cacheCompiledCode } from ${JSON.stringify(subject)};
    cacheCompiledCode(${JSON.stringify(root)});
    const part = createRequire(import.meta.url)(${JSON.stringify(join(root, 'part.cjs'))});
    process.stdout.write(String(${expression}));`;
  const args = ['--input-type=module', '-e', program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  return stdout + stderr;
}

test('code runs the same from the cache', () => {
  write(BUNDLE);
  expect(run('part.answer()')).toBe('42,part.cjs,string,true');
  const cached = readFileSync(cacheFile());
  expect(run('part.answer()')).toBe('42,part.cjs,string,true');
  expect(readFileSync(cacheFile())).toEqual(cached);
});

test('the cache has the functions that were called', () => {
  const functions = Array.from({ length: 200 }, (_, n) => `exports.f${n} = (a) => a * ${n} + 1;`);
  write(functions.join('\n'));
  const sizeAfter = (expression: string): number => {
    rmSync(join(root, 'cache'), { recursive: true, force: true });
    run(expression);
    return readFileSync(cacheFile()).length;
  };
  const loaded = sizeAfter('0');
  expect(sizeAfter('Object.values(part).map((one) => one(1))')).toBeGreaterThan(1.5 * loaded);
});

test('a changed source is used, even if its length is unchanged', () => {
  write(BUNDLE);
  run('part.answer()');
  write(BUNDLE.replace('41', '22'));
  expect(run('part.answer()')).toMatch(/^23,/);
  expect(run('part.answer()')).toMatch(/^23,/);
});

test('a damaged cache is ignored and rewritten', () => {
  write(BUNDLE);
  run('part.answer()');
  const whole = readFileSync(cacheFile());
  for (const damaged of [whole.subarray(0, whole.length / 2), whole.map((byte) => byte ^ 1)]) {
    writeFileSync(cacheFile(), damaged);
    expect(run('part.answer()')).toMatch(/^42,/);
    expect(readFileSync(cacheFile()).length).toBe(whole.length);
  }
});

test('programs work when the cache folder cannot be created', () => {
  write(BUNDLE);
  writeFileSync(join(root, 'cache'), 'a file');
  expect(run('part.answer()')).toBe('42,part.cjs,string,true');
});

test('errors name the line of the bundle', () => {
  write(BUNDLE);
  const stack = 'part.fail.call(0)';
  for (const _ of ['compiled', 'cached']) expect(run(stack)).toContain('part.cjs:4:');
});

test('files in other folders are loaded normally', () => {
  const elsewhere = join(root, 'elsewhere');
  mkdirSync(elsewhere);
  write(BUNDLE);
  writeFileSync(join(elsewhere, 'other.cjs'), 'module.exports = 7;');
  const inner = join(root, 'inner');
  mkdirSync(inner);
  root = inner;
  write(`exports.answer = () => require(${JSON.stringify(join(elsewhere, 'other.cjs'))});`);
  expect(run('part.answer()')).toBe('7');
  expect(readdirSync(join(inner, 'cache'))).toHaveLength(1);
  root = join(inner, '..');
});
