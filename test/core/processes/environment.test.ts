// @module-tag disk
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isOnPath, readVariable } from '../../../src/core/processes/environment.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('an empty variable counts as unset', () => {
  const env = { A: 'a', B: '' };
  expect(['A', 'B', 'C'].map((name) => readVariable(name, env))).toEqual([
    'a',
    undefined,
    undefined,
  ]);
});

test('only executable files count as programs on the PATH', () => {
  const folder = temporaryDirectory();
  const program = join(folder, 'tool');
  writeFileSync(program, '#!/bin/sh\n', { mode: 0o755 });
  const env = { PATH: `/nowhere:${folder}` };
  expect(isOnPath('tool', env)).toBe(true);
  expect(isOnPath('other', env)).toBe(false);
  expect(isOnPath('tool', {})).toBe(false);
  chmodSync(program, 0o644);
  expect(isOnPath('tool', env)).toBe(false);
});
