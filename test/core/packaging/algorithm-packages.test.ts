import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

test('the algorithms load on a Node.js that cannot require ES modules, such as 22.11', () => {
  const module = JSON.stringify(packageFile('dist/core/packaging/algorithm-packages.js'));
  const program = `(await import(${module})).loadAllAlgorithms(); console.log('loaded');`;
  const options = ['--no-experimental-require-module', '--input-type=module', '--eval', program];
  expect(execFileSync(process.execPath, options, { encoding: 'utf8' })).toBe('loaded\n');
});
