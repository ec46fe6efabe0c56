// @module-tag jdk
import { delimiter, dirname } from 'node:path';
import { test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { INSTALL_TIMEOUT_MS, micromamba } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';

test.each([
  ['Java compiles without warnings, and is formatted', 'scripts/lint-java --all'],
  ['C is formatted', 'scripts/format-c --check'],
])('%s', { timeout: INSTALL_TIMEOUT_MS }, async (_, command) => {
  // the formatters come from conda-forge
  const PATH = [process.env['PATH'], dirname(micromamba())].join(delimiter);
  await outputIn(packageFile('.'), command.split(' '), { PATH });
});
