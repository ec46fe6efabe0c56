import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'jsonc-parser';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const SCRIPTS = packageFile('scripts');
const read = (path: string): string => readFileSync(join(SCRIPTS, path), 'utf8');

test('the files at the top of scripts are commands', () => {
  const others = readdirSync(SCRIPTS).filter((name) => {
    const isExecutable = (statSync(join(SCRIPTS, name)).mode & 0o100) !== 0;
    return !isExecutable;
  });
  expect(others.toSorted()).toEqual(['README.md', 'RELEASING.md', 'lib.sh']);
});

test('each script has its types checked, unless it is older than that check', () => {
  const { exclude } = parse(read('testing/tsconfig.scripts.json')) as { exclude: string[] };
  const unchecked = readdirSync(SCRIPTS, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.mjs') && !read(path).startsWith('// @ts-check\n'))
    .map((path) => `../${path}`);
  expect(unchecked.toSorted(), 'begin a script with // @ts-check').toEqual(exclude.toSorted());
});
