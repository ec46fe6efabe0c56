import { mkdirSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { findClientModule } from '../../src/native-files/client-module.js';
import { applicationModule, isFoundWithoutSocket } from '../../src/native-files/own-module.js';
import { findHome } from '../../src/home/find-home.js';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

afterEach(() => vi.unstubAllEnvs());

describe('the module for applications', () => {
  test('has the path that earlier versions printed, and is not written again', async () => {
    const { path } = await applicationModule();
    expect(path).toBe(packageFile('dist/pkcs11-module/libkeyspan_pkcs11.so'));
    const { ino } = statSync(path);
    expect(await applicationModule()).toEqual({ path });
    expect(statSync(path).ino).toBe(ino);
  });

  test("falls back to p11-kit's module if there is no compiler, and says so", async () => {
    vi.stubEnv('PATH', '');
    vi.stubEnv('CC', '');
    const { path, reason } = await applicationModule({}, [temporaryDirectory()]);
    expect(path).toBe(findClientModule());
    expect(reason).toMatch(/needs a C compiler.+Applications use .+p11-kit-client\.so instead/);
  });

  test("is p11-kit's module if that is requested", async () => {
    expect(await applicationModule({ stock: true })).toEqual({ path: findClientModule() });
  });
});

test('an installation is found through KEYSPAN_HOME, or else in the home directory', () => {
  const folder = temporaryDirectory();
  vi.stubEnv('HOME', folder);
  const [own, other] = ['.keyspan', 'other'].map((name) => findHome(join(folder, name)));
  if (!own || !other) throw new Error('unreachable');
  mkdirSync(own.root);
  symlinkSync(own.root, other.root);
  expect(isFoundWithoutSocket(own)).toBe(true);
  expect(isFoundWithoutSocket(other)).toBe(false);
  expect(isFoundWithoutSocket(other, { KEYSPAN_HOME: other.root })).toBe(true);
  expect(isFoundWithoutSocket(own, { KEYSPAN_HOME: other.root })).toBe(false);
});
