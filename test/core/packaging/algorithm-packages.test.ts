import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { refused } from '../../support/refusal.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('a bundle that was empty loads once it has been repaired', async () => {
  const root = temporaryDirectory();
  const copy = (path: string) => cpSync(packageFile(path), join(root, path), { recursive: true });
  for (const path of ['package.json', 'dist/core', 'dist/algorithms']) copy(path);
  const { loadAlgorithm } = await import(join(root, 'dist/core/packaging/algorithm-packages.js'));
  writeFileSync(join(root, 'dist/algorithms/ml-dsa.cjs'), '');
  expect(() => loadAlgorithm('ml-dsa')).toThrow(refused('HsmPartMissing'));
  copy('dist/algorithms');
  expect(loadAlgorithm('ml-dsa')).toHaveProperty('ml_dsa44');
});
