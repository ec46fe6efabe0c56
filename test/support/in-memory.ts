import { expect } from 'vitest';
import { needsDisk } from './temporary-place.js';

/**
 * Runs before each test file, and gives it a temporary directory in memory if vitest.config.ts has
 * found one. SoftHSM rewrites a file for each attribute, which costs much more on a disk.
 */
const memory = process.env['TESTS_MEMORY'];
if (memory) {
  if (needsDisk(expect.getState().testPath ?? '')) delete process.env['TMPDIR'];
  else process.env['TMPDIR'] = memory;
}
