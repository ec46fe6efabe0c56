import { afterAll, expect, test } from 'vitest';
import { InstalledPackage, outputIn } from '../support/programs/installed-project.js';

const installed = new InstalledPackage();
afterAll(() => installed[Symbol.dispose]());
const env = installed.withoutNpm;

// the example for vitest is installed and run by test/scripts/package.slow.test.ts
test('the example for pytest passes', async () => {
  const project = installed.project('examples/pytest');
  const words = ['/usr/bin/python3', '-m', 'pytest', '-p', 'no:cacheprovider'];
  expect(await outputIn(project, words, env)).toMatch(/3 passed/);
});
