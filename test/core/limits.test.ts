import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { packageFile } from '../../src/core/package-file.js';

test('LIMITS contains each limit of each area, and no two areas use the same name', async () => {
  const files = readdirSync(packageFile('src/core/limits')).filter(
    (name) => name !== 'timeouts.ts',
  );
  const areas = await Promise.all(
    files.map((name) => import(packageFile(`src/core/limits/${name}`))),
  );
  const names = areas.flatMap((area) => Object.values(area).flatMap(Object.keys));
  expect(names.sort()).toEqual(Object.keys(LIMITS).sort());
});
