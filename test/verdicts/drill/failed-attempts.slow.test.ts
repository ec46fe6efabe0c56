// `node:test` repeats the failed tests of a file in a second command. test/kits has the other kits.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { expectAttemptsJudged, REFUSING_DRILL, RETRIED_TESTS } from '../../kits/failed-attempts.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const GUIDE = readFileSync(packageFile('docs/guides/test-kits.md'), 'utf8');

test("a drill sees the failed attempts through the guide's hooks", MANY_STEPS, async () => {
  const folder = temporaryDirectory();
  const [hooks] = /^import .* from 'node:test';$[^`]+/m.exec(GUIDE) ?? [''];
  const source = `import { test } from 'node:test';
    ${hooks} ${RETRIED_TESTS}`;
  const library = packageFile('dist/library/testing.mjs');
  writeFileSync(join(folder, 'a.test.mjs'), source.replaceAll('keyspan/testing', library));

  const run = `"${process.execPath}" --test --test-rerun-failures=state.json >/dev/null`;
  const script = `cd "${folder}"; rm -f state.json; ${run} || ${run}`;
  const words = REFUSING_DRILL.slice(1).map((word) => word.replace('drill.json', `${folder}/$&`));
  using directory = new RunDirectory('drill');
  await directory.run([...words, 'sh', '-c', script]);
  expectAttemptsJudged(folder);
});
