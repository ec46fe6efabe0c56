import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { listInputFiles } from '../../src/testing/kit/input-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test("a runner that caches results is told of a seed's policy files", async () => {
  const folder = temporaryDirectory();
  const seed = join(folder, 'seed.yaml');
  writeFileSync(seed, 'keys: [{ policy: iam/key.json }]');
  expect(await listInputFiles({ seed })).toContain(join(folder, 'iam/key.json'));
});
