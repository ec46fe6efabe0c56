// @module-tag disk
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  findModuleLibrary,
  readModuleProfile,
} from '../../../src/core/pkcs11-libraries/module-profile.js';

afterEach(() => vi.unstubAllEnvs());

test('a missing module is reported with the command that installs it', () => {
  vi.stubEnv('KEYSPAN_HSM_MODULE', '');
  vi.stubEnv('XDG_CACHE_HOME', '/nonexistent');
  const missing = { ...readModuleProfile(), libraries: {} };
  const message = 'SoftHSM2 is not installed. Run: keyspan doctor --fix';
  expect(() => findModuleLibrary(missing)).toThrow(message);
});

test('a truncated module is refused before an HSM crashes on it', () => {
  const folder = mkdtempSync(join(tmpdir(), 'module-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'libsofthsm2.so');
  writeFileSync(path, readFileSync(findModuleLibrary()).subarray(0, 100_000));
  vi.stubEnv('KEYSPAN_HSM_MODULE', path);
  expect(() => findModuleLibrary()).toThrow(`${path} is truncated. Install SoftHSM2 again.`);
});
