import { linkSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { replaceAtomically } from '../../../src/core/files/atomic-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

describe.each([{}, { flush: true }, { hasOtherWriters: true }])('with %j', (options) => {
  test('the old file is replaced, and not written to', () => {
    const path = join(temporaryDirectory(), 'file');
    replaceAtomically(path, 'old', options);
    linkSync(path, `${path}.held`);
    replaceAtomically(path, 'new', options);
    expect(readFileSync(path, 'utf8')).toBe('new');
    expect(readFileSync(`${path}.held`, 'utf8')).toBe('old');
  });

  test('a failure leaves no draft', () => {
    const folder = temporaryDirectory();
    mkdirSync(join(folder, 'taken'));
    expect(() => replaceAtomically(join(folder, 'taken'), 'new', options)).toThrow('EISDIR');
    expect(readdirSync(folder)).toEqual(['taken']);
  });
});

test.each([
  [{}, ['file']],
  [{ hasOtherWriters: true }, ['file', 'file.new']],
])('only a single writer takes over an existing draft: %j', (options, names) => {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'file.new'), 'unfinished');
  replaceAtomically(join(folder, 'file'), 'new', options);
  expect(readdirSync(folder).toSorted()).toEqual(names);
});

test.each([
  [false, 0o600],
  [true, 0o644],
])('the umask applies unless it is ignored: %s', (ignoresUmask, mode) => {
  const before = process.umask(0o077);
  onTestFinished(() => void process.umask(before));
  const path = join(temporaryDirectory(), 'file');
  replaceAtomically(path, '', { mode: 0o644, ignoresUmask });
  expect(statSync(path).mode & 0o777).toBe(mode);
});
