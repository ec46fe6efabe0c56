import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const read = (path: string): string => readFileSync(packageFile(path), 'utf8');
const withoutSpace = (code: string): string => code.replaceAll(/\s/g, '');

test('each example for contributors is in the file that the text names before it', () => {
  const page = read('CONTRIBUTING.md');
  const examples = [...page.matchAll(/^```ts\n(.+?)^```/gms)];
  expect(examples.length).toBeGreaterThan(2);
  for (const { 1: code = '', index } of examples) {
    const named = page.slice(0, index).match(/(?<=`)src\/[\w/-]+\.ts(?=`)/g);
    expect(withoutSpace(read(named?.at(-1) ?? ''))).toContain(withoutSpace(code));
  }
});
