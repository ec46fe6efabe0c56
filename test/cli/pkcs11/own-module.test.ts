import { mkdirSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { findClientModule } from '../../../src/cli/pkcs11/module.js';
import { applicationModule, isFoundWithoutSocket } from '../../../src/cli/pkcs11/own-module.js';
import { findHome } from '../../../src/core/system/home.js';
import { findModule, MODULE_NAME } from '../../../src/pkcs11/module/compile.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

afterEach(() => vi.unstubAllEnvs());

describe('the module for applications', () => {
  test('is compiled on first use, and again when its sources are newer', async () => {
    const { path } = await applicationModule();
    expect(path.endsWith(MODULE_NAME)).toBe(true);
    expect(findModule()).toBe(path);
    const compiled = statSync(path).mtimeMs;
    expect(await applicationModule()).toEqual({ path });
    expect(statSync(path).mtimeMs).toBe(compiled);
    const folder = temporaryDirectory();
    const old = join(folder, MODULE_NAME);
    writeFileSync(old, '');
    expect(findModule([folder])).toBe(old);
    utimesSync(old, 1, 1);
    expect(findModule([folder])).toBeUndefined();
  });

  test("falls back to p11-kit's module if there is no compiler, and says so", async () => {
    vi.stubEnv('PATH', '');
    vi.stubEnv('CC', '');
    const { path, reason } = await applicationModule({}, [temporaryDirectory()]);
    expect(path).toBe(findClientModule());
    expect(reason).toMatch(/needs a C compiler.+Applications use .+p11-kit-client\.so instead/);
  });

  test('is built in a user folder if the package folder is not writable', async () => {
    const users = join(temporaryDirectory(), 'data');
    const { path } = await applicationModule({}, ['/nonexistent', users]);
    expect(path).toBe(join(users, MODULE_NAME));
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
