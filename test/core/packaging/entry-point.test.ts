import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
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
