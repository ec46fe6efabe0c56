import { expect, test } from 'vitest';
import { ImportGraph } from '../../../scripts/testing/imports.mjs';
import { packageFile } from '../../../src/core/package-file.js';
import { readFiles } from '../../support/tidy.js';

test("a daemon starts without loading EC2's code", () => {
  const files = readFiles(packageFile('.').replace(/\/$/, ''), ['src']);
  const eager = files.map(({ path, text }) => ({
    path,
    text: text.replaceAll(/\bimport\('.*?'\)/g, ''),
  }));
  const isEc2 = (path: string): boolean => /^src\/(?:cluster\/vpc|aws\/ec2)\//.test(path);
  const listEc2 = (graph: ImportGraph): string[] =>
    [...graph.loadedWith('src/daemon/daemon.ts')].filter(isEc2);
  expect(listEc2(new ImportGraph(files))).toContain('src/aws/ec2/ec2.ts');
  expect(listEc2(new ImportGraph(eager))).toEqual([]);
});
