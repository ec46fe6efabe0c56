import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isSource, listTests, selectTests } from '../../scripts/changed-tests.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { readFiles } from '../support/runner/tidy.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const tests = listTests();

test.each([
  ['src/aws/kms/actions/grants.ts', 'aws/kms/actions/grants'],
  ['src/store/move.ts', 'store/move.slow'],
  ['src/verdicts/drill/rows.ts', 'verdicts/drill/verdict'],
  ['src/pkcs11/module/connection/peer.c', 'pkcs11/module/module.slow'],
  ['src/pkcs11/module/connection/port.c', 'pkcs11/module/port'],
  ['jce/keyspan/jce/bridge/Bridge.java', 'jce/provider'],
  ['test/jce/programs/Keys.java', 'jce/provider'],
  ['native-config/openssl/engine.c', 'clients/openssl/openssl'],
  ['src/console/pages/keys/list.tsx', 'console/pages/keys'],
  ['src/console/pages/tokens/list.tsx', 'console/pages/applications'],
  ['scripts/archive/launcher', 'scripts/archive.slow'],
  ['container/Containerfile', 'scripts/container.slow'],
  ['docs/guides/vpc.md', 'aws/ec2/resources'],
  ['scripts/changed-tests.mjs', 'scripts/changed-tests'],
  ['test/support/runner/temporary-place.ts', 'scripts/temporary-place'],
  ['test/core/arn.test.ts', 'core/arn'],
])('a change to %s runs %s', (path, name) => {
  expect(selectTests(path, tests)).toContain(`test/${name}.test.ts`);
});

test('a file with a test of its own runs no other', () => {
  expect(selectTests('src/core/arn.ts', tests)).toEqual(['test/core/arn.test.ts']);
});

test('every source file has tests', () => {
  const folders = ['src', 'jce', 'native-config', 'softhsm'];
  const files = readFiles(process.cwd(), folders);
  const source = files.map(({ path }) => path).filter(isSource);
  expect(source.length).toBeGreaterThan(500);
  expect(source.filter((path) => selectTests(path, tests).length === 0)).toEqual([]);
});

test('a source file without tests is an error, unless it was deleted', () => {
  const cwd = temporaryDirectory();
  for (const folder of ['test', 'src/new']) mkdirSync(join(cwd, folder), { recursive: true });
  writeFileSync(join(cwd, 'src/new/feature.ts'), '');
  const select = (path: string) =>
    spawnSync(process.execPath, [packageFile('scripts/changed-tests.mjs'), path], { cwd });
  const { status, stderr } = select('src/new/feature.ts');
  expect([status, String(stderr)]).toEqual([1, expect.stringContaining('feature.ts has no tests')]);
  expect(select('src/new/deleted.ts').status).toBe(0);
});
