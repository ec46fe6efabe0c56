import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { expectCurrentPage } from '../../support/manual/generated-page.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test.each([
  ['docs/reference/errors.md', 'scripts/manual/errors-page.mjs'],
  ['docs/reference/javascript-api.md', 'scripts/manual/api-page.mjs'],
])('%s is what %s writes', async (page, script) => {
  const generated = join(temporaryDirectory(), 'page.md');
  execFileSync(process.execPath, [packageFile(script), generated]);
  await expectCurrentPage(page, readFileSync(generated, 'utf8'));
});
