// @module-tag long
// @module-tag musl
import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { ARTIFACTS } from '../../../src/native-files/artifacts.js';
import { buildArtifact } from '../../../src/native-files/build.js';
import { WERROR } from '../../support/pkcs11/p11-module.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const MODULE_NAME = ARTIFACTS.module.file;
const compileModule = (folder: string, flags: string[] = []): Promise<string> =>
  buildArtifact({ ...ARTIFACTS.module, flags }, folder);

afterEach(() => vi.unstubAllEnvs());

test('the module is compiled into a folder, and exports only PKCS #11 functions', async () => {
  const folder = temporaryDirectory();
  const path = await compileModule(`${folder}/new`);
  expect(path).toBe(`${folder}/new/${MODULE_NAME}`);
  expect(readdirSync(`${folder}/new`)).toEqual([MODULE_NAME]);
  const symbols = execFileSync('nm', ['-D', '--defined-only', path], { encoding: 'utf8' });
  const names = symbols.match(/ T (\w+)/g)?.map((one) => one.slice(3));
  // the 68 functions of 2.40, and the two that return interfaces
  expect(names).toEqual(Array.from({ length: 70 }, () => expect.stringMatching(/^C_/)));
});

test('it compiles against musl, without warnings', async () => {
  const strict = { ...ARTIFACTS.muslModule, flags: WERROR };
  const path = await buildArtifact(strict, temporaryDirectory());
  // glibc's name is libc.so.6
  expect(execFileSync('readelf', ['-d', path], { encoding: 'utf8' })).toContain('[libc.so]');
});

test('a compiler that hangs is reported as timed out', async () => {
  const folder = temporaryDirectory();
  writeFileSync(`${folder}/slow-cc`, '#!/bin/sh\nexec sleep 600\n', { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);
  vi.stubEnv('CC', 'slow-cc');
  const { work_timeout_ms } = LIMITS;
  Object.assign(LIMITS, { work_timeout_ms: 100 });
  onTestFinished(() => void Object.assign(LIMITS, { work_timeout_ms }));
  await expect(compileModule(folder)).rejects.toThrow(
    /^slow-cc did not finish .* within 0.1 s. To wait longer, raise KEYSPAN_TIMEOUT_FACTOR/,
  );
});

test('a missing or failing compiler is reported', async () => {
  const folder = temporaryDirectory();
  await expect(compileModule(folder, ['-fno-such-option'])).rejects.toThrow(
    /cannot compile the PKCS #11 module: error: /,
  );
  expect(readdirSync(folder)).toEqual([]);
  vi.stubEnv('PATH', folder);
  await expect(compileModule(folder)).rejects.toThrow(/needs a C compiler: install gcc/);
});
