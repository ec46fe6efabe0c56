// Runs every scenario on `keyspan/testing`, the engine that all kits share.
// @module-tag release
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { IDLE_FAULTS, SCENARIOS } from './scenarios.js';
import { PUPPETS, readExample, useUnpackedKits } from './unpacked-kits.js';

const { top, runScenarios } = useUnpackedKits();

test("the console shows the manual's tests", async () => {
  // the console's pages are bundled, so `dist` has no such module
  const snippets = packageFile('src/console/pages/connect/kit-snippets.ts');
  const { KITS } = (await import(snippets)) as { KITS: { file: { text: string } }[] };
  const examples = ['python', 'java', 'go'].map(readExample);
  expect(KITS.slice(0, 3).map(({ file }) => `${file.text}\n`)).toEqual(examples);
});

describe('keyspan/testing', () => {
  const puppet = [join(PUPPETS, 'javascript/puppet.mjs'), packageFile('dist/library/testing.mjs')];
  runScenarios(
    (options, workers) => ({
      command: [process.execPath, ...puppet, ...(options === '' ? [] : [`${workers}`])],
      folder: top,
      env: { ...process.env, PUPPET_OPTIONS: options },
    }),
    [...Object.entries(SCENARIOS), IDLE_FAULTS],
  );
});
