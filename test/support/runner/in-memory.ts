import { expect } from 'vitest';
import { needsDisk } from './temporary-place.js';

/**
 * Runs before each test file, and gives it an in-memory temporary directory if vitest.config.ts has
 * found one. SoftHSM rewrites a file for each attribute, which is much slower on a disk.
 */
const memory = process.env['TESTS_MEMORY'];
if (memory) {
  if (needsDisk(expect.getState().testPath ?? '')) delete process.env['TMPDIR'];
  else process.env['TMPDIR'] = memory;
}
